#include "sim/workloads/oracle_client.h"

#include <algorithm>

#include "sim/workloads/busy_writers.h"
#include "sim/workloads/fault_loop.h"
#include "sim/workloads/read_blob.h"

namespace hansa::sim {
namespace {

constexpr int oracle_tag_count = 4;
constexpr int max_request_attempts = 2000;  // Per request.
constexpr io::Duration retry_delay = std::chrono::milliseconds(150);
constexpr std::uint64_t max_request_pause_ms = 400;  // Between two requests.
constexpr std::string_view signature_type = "application/vnd.example.signature";
constexpr std::string_view other_type = "application/vnd.example.other";

std::string done_or(ReferenceRegistry::Refusal refusal) {
  return refusal ? std::string(to_string(*refusal)) : "done";
}

template <class T>
bool is_stale(const T& answer) {
  if constexpr (requires { answer.stale; }) return answer.stale;
  if constexpr (requires { answer.head.stale; }) return answer.head.stale;
  return false;
}

std::string format_list(const std::vector<std::string>& names, bool more) {
  std::string out;
  for (const auto& name : names) out += name + " ";
  return out + (more ? "and more" : "and no more");
}

// Formats the page of `names` that a listing must return.
std::string page_of(std::vector<std::string> names, const registry::Page& page) {
  std::erase_if(names, [&page](const std::string& name) { return name <= page.after; });
  const bool more = page.limit && names.size() > *page.limit;
  if (more) names.resize(*page.limit);
  return format_list(names, more);
}

io::Task<Result<void>> push_bytes(registry::Registry& registry, auth::Access credentials,
                                  oci::RepositoryName repository, std::string content) {
  io::MemorySource bytes(as_bytes(content));
  co_return co_await registry.push_blob(std::move(credentials), std::move(repository), sha256(content), bytes);
}

}  // namespace

OracleClient::OracleClient(World& world, SimMembers& members, std::size_t operations)
    : world_(world),
      members_(members),
      operations_(operations),
      executor_(world, "client"),
      random_(world.random("requests")) {
  for (int i = 0; i < 4; ++i) images_.push_back(draw_image(random_));
  images_.push_back(make_index(images_[0], images_[1]));
  images_.push_back(make_index(images_[1], images_[2]));
  for (const std::size_t subject : {0UL, 0UL, 4UL, 6UL}) {
    images_.push_back(draw_attachment(random_, images_[subject]));
  }
  for (const char* name : {"other", "team/app", "team/lib"}) {
    repositories_.push_back(*oci::RepositoryName::parse(name));
  }
}

void OracleClient::violation(const std::string& what) {
  violations_.push_back(what);
  members_.log(0).error("VIOLATION " + what);
  world_.note("violation");
}

template <class T>
io::Task<void> OracleClient::compare(std::string request, Request<T> action, Formatter<T> format,
                                     std::function<std::string()> reference, MayAnswer may_answer) {
  bool retried = false;
  for (int i = 0; i < max_request_attempts; ++i) {
    const std::size_t member = draw_member();
    const Answer<T> answer = co_await members_.call<Result<T>>(member, action);
    std::string response;
    if (refused(answer)) response = to_string(answer->error().code);
    if constexpr (std::is_void_v<T>) {
      if (succeeded(answer)) response = "done";
    } else {
      if (succeeded(answer) && !is_stale(**answer)) response = format(**answer);
    }
    if (response.empty()) {
      retried = true;
      auto slept = co_await io::sleep_for(retry_delay);
      if (!slept) co_return;
      continue;
    }
    members_.log(member).info("received a response",
                              {{"request", request}, {"response", response}, {"retried", retried}});
    if (may_answer && may_answer(member, response)) {
      ++acknowledged_;
      co_return;
    }
    std::string expected = reference();
    if (response != expected && retried) expected = reference();
    if (response == expected) {
      ++acknowledged_;
      co_return;
    }
    violation(request + " at node-" + std::to_string(member + 1) + " returned \"" + response +
              "\", but the reference registry returns \"" + expected + "\"" +
              (refused(answer) ? ": " + describe(answer->error()) : std::string()));
    co_return;
  }
  violation(request + ": no member gave a definite response");
}

// ---- blobs ------------------------------------------------------------------------------------------------------

io::Task<void> OracleClient::push_blob(oci::RepositoryName repository, std::string content) {
  const auto digest = sha256(content);
  Request<void> action = [repository, content](registry::Registry& registry) {
    return push_bytes(registry, client(), repository, content);
  };
  co_await compare<void>("push " + digest.text() + " to " + repository.text(), std::move(action), {}, [=, this] {
    reference_.push_blob(repository, digest);
    return std::string("done");
  });
}

io::Task<void> OracleClient::head_blob(oci::RepositoryName repository, oci::Digest digest) {
  Request<registry::BlobHead> action = [=](registry::Registry& registry) {
    return registry.head_blob(client(), repository, digest);
  };
  Formatter<registry::BlobHead> format = [](const auto& head) { return head.digest.text(); };
  co_await compare<registry::BlobHead>(
      "HEAD of the blob " + digest.text() + " of " + repository.text(), std::move(action), std::move(format),
      [=, this] {
        return reference_.has_blob(repository, digest) ? digest.text() : std::string(to_string(ErrorCode::not_found));
      },
      [=, this](std::size_t member, const std::string& response) {
        return response == to_string(ErrorCode::not_found) && may_ask_for_upload(member, digest);
      });
}

io::Task<void> OracleClient::get_blob(oci::RepositoryName repository, oci::Digest digest) {
  Request<std::string> action = [=](registry::Registry& registry) {
    return read_blob(registry, client(), repository, digest);
  };
  co_await compare<std::string>(
      "GET of the blob " + digest.text() + " of " + repository.text(), std::move(action),
      [](const std::string& bytes) { return sha256(bytes).text(); },
      [=, this] {
        return reference_.has_blob(repository, digest) ? digest.text() : std::string(to_string(ErrorCode::not_found));
      });
}

io::Task<void> OracleClient::delete_blob() {
  const auto repository = draw_repository();
  const auto digest = draw_blob().first;
  Request<void> action = [=](registry::Registry& registry) {
    return registry.delete_blob(client(), repository, digest);
  };
  co_await compare<void>("DELETE of the blob " + digest.text() + " of " + repository.text(), std::move(action), {},
                         [=, this] { return done_or(reference_.delete_blob(repository, digest)); });
}

io::Task<void> OracleClient::mount() {
  const auto repository = draw_repository();
  const auto digest = draw_blob().first;
  std::optional<oci::RepositoryName> from;
  if (random_.one_in(2)) from = draw_repository();
  Request<bool> action = [=](registry::Registry& registry) {
    return registry.mount_blob(client(), repository, digest, from);
  };
  const auto format = [](bool mounted) { return std::string(mounted ? "mounted" : "no source"); };
  co_await compare<bool>(
      "mount of " + digest.text() + " into " + repository.text(), std::move(action),
      [format](const bool& mounted) { return format(mounted); },
      [=, this] { return format(reference_.mount(repository, from, digest)); },
      [=, this](std::size_t member, const std::string& response) {
        return response == format(false) && may_ask_for_upload(member, digest);
      });
}

// ---- manifests --------------------------------------------------------------------------------------------------

// Pushes an image with its blobs. For an index, pushes the child manifests first.
io::Task<void> OracleClient::push_image() {
  const auto repository = draw_repository();
  const Image image = draw_known();
  for (const auto& [digest, content] : image.blobs) {
    const auto part = std::ranges::find(images_, digest, &Image::digest);
    if (part == images_.end()) co_await push_blob(repository, content);
  }
  for (const auto& child : image.children) {
    co_await put_manifest(repository, {.image = *std::ranges::find(images_, child, &Image::digest), .tags = {}}, true);
  }
  co_await put_manifest(repository, {.image = image, .tags = {"t" + std::to_string(random_.below(oracle_tag_count))}},
                        false);
}

ReferenceRegistry::Put OracleClient::draw_put(const oci::RepositoryName& repository) {
  ReferenceRegistry::Put push{.image = draw_known(), .tags = {}};
  for (int i = 0; i < oracle_tag_count; ++i) {
    if (random_.one_in(3)) push.tags.push_back("t" + std::to_string(i));
  }
  if (push.tags.empty()) return push;
  if (random_.one_in(4)) push.if_none_match = true;
  if (push.if_none_match || !random_.one_in(3)) return push;
  const auto shown = reference_.find(repository, *oci::Tag::parse(push.tags.front()));
  push.if_match = shown && !random_.one_in(3) ? *shown : draw_known().digest;
  return push;
}

// Pushes a manifest whose blobs may be missing, then immediately checks the affected listings.
io::Task<void> OracleClient::put() {
  const auto repository = draw_repository();
  const auto push = draw_put(repository);
  const bool by_digest = push.tags.size() != 1 || random_.one_in(2);
  co_await put_manifest(repository, push, by_digest);
  if (push.image.subject) co_await list_referrers(repository, *push.image.subject, {}, {});
  if (!push.tags.empty()) co_await list_tags(repository, {});
}

io::Task<void> OracleClient::put_manifest(oci::RepositoryName repository, ReferenceRegistry::Put push, bool by_digest) {
  registry::ManifestPush body{.reference = push.image.digest,
                              .tags = {},
                              .media_type = std::string(push.image.type),
                              .body = push.image.body,
                              .if_match = push.if_match,
                              .if_none_match = push.if_none_match};
  std::string request = "PUT of " + push.image.digest.text() + " to " + repository.text();
  for (const auto& tag : push.tags) {
    request += " as " + tag;
    body.tags.push_back(*oci::Tag::parse(tag));
  }
  if (!by_digest) {
    body.reference = body.tags.front();
    body.tags.clear();
  }
  if (push.if_match) request += " over " + push.if_match->text();
  if (push.if_none_match) request += " over nothing";
  Request<registry::ManifestPushed> action = [=](registry::Registry& registry) {
    return registry.put_manifest(client(), repository, body);
  };
  Formatter<registry::ManifestPushed> format = [subject = push.image.subject](const auto& put) {
    return std::string(put.subject == subject ? "done" : "done with another subject");
  };
  co_await compare<registry::ManifestPushed>(std::move(request), std::move(action), std::move(format),
                                             [=, this] { return done_or(reference_.put(repository, push)); });
}

io::Task<void> OracleClient::get(oci::RepositoryName repository, oci::Reference reference) {
  Request<registry::ManifestContent> action = [=](registry::Registry& registry) {
    return registry.get_manifest(client(), repository, reference);
  };
  Formatter<registry::ManifestContent> format = [](const auto& content) { return sha256(*content.body).text(); };
  co_await compare<registry::ManifestContent>("GET of " + oci::to_string(reference) + " of " + repository.text(),
                                              std::move(action), std::move(format), [=, this] {
                                                const auto found = reference_.find(repository, reference);
                                                return found ? found->text()
                                                             : std::string(to_string(ErrorCode::not_found));
                                              });
}

io::Task<void> OracleClient::remove() {
  const auto repository = draw_repository();
  const auto reference = draw_reference();
  Request<void> action = [=](registry::Registry& registry) {
    return registry.delete_manifest(client(), repository, reference);
  };
  co_await compare<void>("DELETE of " + oci::to_string(reference) + " of " + repository.text(), std::move(action), {},
                         [=, this] { return done_or(reference_.remove(repository, reference)); });
}

// ---- lists ------------------------------------------------------------------------------------------------------

io::Task<void> OracleClient::list_tags(oci::RepositoryName repository, registry::Page page) {
  Request<registry::NameList> action = [=](registry::Registry& registry) {
    return registry.list_tags(client(), repository, page);
  };
  Formatter<registry::NameList> format = [](const auto& list) { return format_list(list.names, list.more); };
  co_await compare<registry::NameList>("the tags of " + repository.text() + " after \"" + page.after + "\"",
                                       std::move(action), std::move(format), [=, this] {
                                         const auto tags = reference_.tags(repository);
                                         return tags ? page_of(*tags, page)
                                                     : std::string(to_string(ErrorCode::not_found));
                                       });
}

io::Task<void> OracleClient::list_repositories(registry::Page page) {
  Request<registry::NameList> action = [=](registry::Registry& registry) {
    return registry.list_repositories(client(), page);
  };
  Formatter<registry::NameList> format = [](const auto& list) { return format_list(list.names, list.more); };
  co_await compare<registry::NameList>("the repositories after \"" + page.after + "\"", std::move(action),
                                       std::move(format),
                                       [=, this] { return page_of(reference_.repositories(), page); });
}

io::Task<void> OracleClient::list_referrers(oci::RepositoryName repository, oci::Digest subject,
                                            std::vector<std::string> types, registry::Page page) {
  Request<registry::ReferrerList> action = [=](registry::Registry& registry) {
    return registry.list_referrers(client(), repository, subject, types, page);
  };
  Formatter<registry::ReferrerList> format = [](const auto& list) {
    std::vector<std::string> digests;
    for (const auto& one : list.referrers) digests.push_back(one.descriptor.digest.text());
    return format_list(digests, list.more);
  };
  const bool any = types.empty() || std::ranges::find(types, signature_type) != types.end();
  co_await compare<registry::ReferrerList>(
      "the referrers of " + subject.text() + " in " + repository.text() + " after \"" + page.after + "\"",
      std::move(action), std::move(format), [=, this] {
        return page_of(any ? reference_.referrers(repository, subject) : std::vector<std::string>(), page);
      });
}

// ---- main loop --------------------------------------------------------------------------------------------------

oci::Reference OracleClient::draw_reference() {
  if (random_.one_in(2)) return *oci::Tag::parse("t" + std::to_string(random_.below(oracle_tag_count)));
  return draw_known().digest;
}

const std::pair<const oci::Digest, std::string>& OracleClient::draw_blob() {
  const auto& blobs = images_[random_.below(4)].blobs;
  return drawn_from(blobs, random_);
}

registry::Page OracleClient::draw_page(std::string after) {
  registry::Page page;
  if (random_.one_in(2)) page.limit = 1 + random_.below(3);
  if (random_.one_in(2)) page.after = std::move(after);
  return page;
}

io::Task<void> OracleClient::any_request() {
  switch (random_.below(16)) {
    case 0: {
      const auto repository = draw_repository();
      return push_blob(repository, draw_blob().second);
    }
    case 1:
    case 2: return push_image();
    case 3: {
      const auto repository = draw_repository();
      return head_blob(repository, draw_blob().first);
    }
    case 4: return delete_blob();
    case 5: return mount();
    case 6:
    case 7:
    case 8: return put();
    case 9:
    case 10: {
      const auto repository = draw_repository();
      return get(repository, draw_reference());
    }
    case 11:
    case 12: return remove();
    case 13: {
      const auto repository = draw_repository();
      return list_tags(repository, draw_page("t" + std::to_string(random_.below(oracle_tag_count))));
    }
    case 14: return list_repositories(draw_page(draw_repository().text()));
    default: {
      std::vector<std::string> types;
      if (random_.one_in(2)) types.emplace_back(random_.one_in(2) ? signature_type : other_type);
      const auto repository = draw_repository();
      const oci::Digest subject = draw_known().digest;
      return list_referrers(repository, subject, std::move(types), draw_page(draw_known().digest.text()));
    }
  }
}

io::Task<void> OracleClient::work() {
  io::TaskScope busy(executor_);
  if (members_.is_busy()) {
    // The reference must list the repositories of the other clients.
    for (const std::string_view name : busy_repositories) co_await push_blob(*oci::RepositoryName::parse(name), "busy");
    const auto report = [this](const std::string& what) { violation(what); };
    busy.spawn("busy", run_busy_writers(world_, members_, io::Duration::max(), report));
  }
  for (std::size_t i = 0; i < operations_; ++i) {
    co_await before_operation(i);
    co_await any_request();
    if (random_.one_in(2)) continue;  // No pause, so the next member may still be behind.
    auto slept = co_await io::sleep_for(std::chrono::milliseconds(random_.below(max_request_pause_ms)));
    if (!slept) break;
  }
  if (members_.is_busy()) co_await busy.join();
}

// Reads all content through every running member.
io::Task<void> OracleClient::compare_all() {
  for (std::size_t member = 0; member < members_.size(); ++member) {
    if (!members_.running(member)) continue;
    fixed_member_ = member;
    co_await list_repositories({});
    for (const auto& repository : repositories_) {
      co_await list_tags(repository, {});
      for (int i = 0; i < oracle_tag_count; ++i) co_await get(repository, *oci::Tag::parse("t" + std::to_string(i)));
      for (const Image& image : images_) {
        co_await get(repository, image.digest);
        co_await list_referrers(repository, image.digest, {}, {});
        for (const auto& [digest, content] : image.blobs) co_await get_blob(repository, digest);
      }
    }
  }
}

}  // namespace hansa::sim
