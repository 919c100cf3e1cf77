#include <algorithm>

#include "base/assert.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "host/api/api.h"
#include "host/api/distribution/common.h"
#include "host/api/distribution/handlers.h"
#include "net/http/server/client_network.h"

namespace hansa::api::distribution {
namespace {

// Without the parameter n, clients expect the whole list. Longer lists get a Link to the rest.
constexpr std::size_t max_names = 100'000;
// oras and Helm read no more than this of a response, so a page ends earlier and has a Link to the rest.
constexpr std::size_t max_list_bytes = 4 * MiB;
// Lists up to this size are sent at once. Larger ones count against a budget, because clients that do not read them
// could exhaust memory.
constexpr std::size_t uncounted_bytes = 64 * KiB;
// A descriptor with annotations has a few hundred bytes.
constexpr std::size_t max_referrers = registry::max_page;

struct ListRequest {
  std::size_t limit = max_names;
  std::string after;
};

ListRequest list_request_of(const http::Query& query) {
  return {.limit = page_limit(query, max_names), .after = page_after(query)};
}

// Repository names and tags contain no characters that JSON escapes.
void append_names(std::string& out, const std::vector<std::string>& names) {
  for (const auto& name : names) {
    HANSA_ASSERT(name.find_first_of("\"\\") == std::string::npos, "a name must not need JSON escaping");
    if (out.back() != '[') out += ',';
    out += '"';
    out += name;
    out += '"';
  }
}

// See "Warnings" in the distribution specification.
void mark_partial(http::Response& response, bool partial) {
  if (!partial) return;
  response.headers.add("Warning",
                       "299 - \"an upstream's list is unavailable or too long; this list may be incomplete\"");
}

// Drops the names that would make a response of `size` bytes exceed max_list_bytes, and returns its size with the rest.
std::size_t fit_names(registry::NameList& list, std::size_t size) {
  constexpr std::size_t punctuation = 3;  // Two quotes and a comma.
  auto name = list.names.begin();
  for (; name != list.names.end() && size + name->size() + punctuation <= max_list_bytes; ++name) {
    size += name->size() + punctuation;
  }
  list.more = list.more || name != list.names.end();
  list.names.erase(name, list.names.end());
  return size;
}

// Appends a JSON array of names to `body` and returns the response. Calls `fetch(page)` until it has `wanted.limit`
// names or max_list_bytes, or the list ends, and keeps only the serialized text of each page.
template <class Fetch>
ResponseTask names_response(const Call& call, std::string body, std::string path, ListRequest wanted, Fetch fetch) {
  // A string that reallocates needs its old buffer and a new one of twice the size.
  constexpr std::size_t reallocation_factor = 3;
  std::unique_ptr<BodyMemory::Reservation> memory;
  std::size_t count = 0;
  bool more = false;
  bool stale = false;
  bool partial = false;
  body += '[';
  do {
    if (count > 0) co_await io::yield();  // A fetch may complete without suspending, so let other requests run.
    registry::Page page{.limit = std::min(wanted.limit - count, registry::max_page), .after = wanted.after};
    HANSA_CO_TRY(registry::NameList part, co_await fetch(std::move(page)));
    const std::size_t size = fit_names(part, body.size() + 2);
    more = part.more;
    stale = stale || part.stale;
    partial = partial || part.partial;
    if (part.names.empty()) break;
    if (reallocation_factor * size > uncounted_bytes) {
      if (!memory) {
        memory = std::make_unique<BodyMemory::Reservation>(*call.services.responses,
                                                           http::client_network(call.request.connection.client));
      }
      HANSA_CO_RETURN_IF_ERROR(memory->grow_to(reallocation_factor * size));
    }
    body.reserve(size);
    append_names(body, part.names);
    count += part.names.size();
    wanted.after = part.names.back();
  } while (more && count < wanted.limit);
  body += "]}";
  auto response = json_response({});
  if (memory) {
    response.body = counted_text(std::move(memory), std::move(body));
  } else {
    response.body = std::move(body);
  }
  if (more && count > 0) add_next_link(response, path, wanted.limit, wanted.after);
  mark_partial(response, partial);
  mark_stale(response, stale, call.services.metrics);
  co_return response;
}

}  // namespace

ResponseTask list_tags(Call& call) {
  ListRequest wanted = list_request_of(call.request.query);
  const auto fetch = [&call](registry::Page page) {
    return call.services.registry.list_tags(call.access, call.repository, std::move(page));
  };
  std::string body = "{\"name\":\"" + call.repository.text() + "\",\"tags\":";
  std::string path = "/v2/" + call.repository.text() + "/tags/list";
  co_return co_await names_response(call, std::move(body), std::move(path), std::move(wanted), fetch);
}

ResponseTask list_repositories(Call& call) {
  ListRequest wanted = list_request_of(call.request.query);
  const auto fetch = [&call](registry::Page page) {
    return call.services.registry.list_repositories(call.access, std::move(page));
  };
  co_return co_await names_response(call, "{\"repositories\":", "/v2/_catalog", std::move(wanted), fetch);
}

ResponseTask list_referrers(Call& call) {
  HANSA_CO_TRY(const oci::Digest subject, oci::Digest::parse(call.parameter));
  std::string after = page_after(call.request.query);
  std::vector<std::string> types;
  std::string rest;
  for (const auto type : call.request.query.all("artifactType")) {
    if (type.empty()) continue;
    types.emplace_back(type);
    rest += "&artifactType=" + query_encode(type);
  }
  const bool filtered = !types.empty();
  const std::size_t count = page_limit(call.request.query, max_referrers);
  HANSA_CO_TRY(const auto list, co_await call.services.registry.list_referrers(
                                    call.access, call.repository, subject, std::move(types),
                                    registry::Page{.limit = count, .after = std::move(after)}));
  Json body = {{"schemaVersion", 2}, {"mediaType", oci::media_type::image_index}, {"manifests", Json::array()}};
  std::size_t size = format_json(body).size();
  Json& manifests = body["manifests"];
  for (const auto& referrer : list.referrers) {
    Json descriptor = {{"mediaType", referrer.descriptor.media_type},
                       {"digest", referrer.descriptor.digest.text()},
                       {"size", referrer.descriptor.size}};
    if (!referrer.artifact_type.empty()) descriptor["artifactType"] = referrer.artifact_type;
    if (!referrer.annotations.empty()) descriptor["annotations"] = referrer.annotations;
    size += format_json(descriptor).size() + 1;
    if (size > max_list_bytes && !manifests.empty()) break;
    manifests.push_back(std::move(descriptor));
  }
  auto response = json_response(format_json(body));
  response.headers.set("Content-Type", std::string(oci::media_type::image_index));
  mark_partial(response, list.partial);
  mark_stale(response, list.stale, call.services.metrics);
  if (filtered) response.headers.add("OCI-Filters-Applied", "artifactType");
  if (!manifests.empty() && (list.more || manifests.size() < list.referrers.size())) {
    const std::string path = "/v2/" + call.repository.text() + "/referrers/" + subject.text();
    add_next_link(response, path, count, list.referrers[manifests.size() - 1].descriptor.digest.text(), rest);
  }
  co_return response;
}

}  // namespace hansa::api::distribution
