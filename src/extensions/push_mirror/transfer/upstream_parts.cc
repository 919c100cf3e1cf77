#include "extensions/push_mirror/transfer/upstream_parts.h"

#include <set>
#include <string>
#include <utility>

#include "catalog/query/image_parts.h"
#include "extensions/push_mirror/state/item_reader.h"

namespace hansa::push_mirror {
namespace {

struct Provenance {
  bool lacks_children = false;
  std::set<std::string> upstreams;  // The names or identities of those from which a manifest came.
};

// Returns the upstream that delivered all the blobs, or empty text. An image that is built on a cached one has others.
Result<std::string> upstream_of_blobs(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                      const std::vector<oci::Digest>& blobs) {
  std::string upstream;
  for (const oci::Digest& blob : blobs) {
    HANSA_TRY(const auto link, view.link(repository, blob));
    if (!link || link->record.upstream.empty()) return std::string();
    upstream = link->record.upstream;
  }
  return upstream;
}

// A client that adds a tag pushes the manifest again, after which only its other tags and its parts name the upstream.
Result<Provenance> read_provenance(catalog::Snapshot& view, const Rule& rule, const Item& item) {
  const oci::RepositoryName& repository = item.id.repository;
  HANSA_TRY(const auto manifests, ItemReader(view, rule).manifests_of(repository, item.local->digest));
  const std::set<oci::Digest> present(manifests.begin(), manifests.end());
  Provenance found;
  for (const oci::Digest& digest : manifests) {
    HANSA_TRY(const auto stored, view.manifest_record(repository, digest));
    HANSA_TRY(const auto references, view.references(repository, digest));
    if (!references) return make_error(ErrorCode::unavailable, "the references of " + digest.text() + " are loading");
    for (const oci::Digest& child : references->children) found.lacks_children |= !present.contains(child);
    HANSA_TRY(std::string of_blobs, upstream_of_blobs(view, repository, references->blobs));
    found.upstreams.insert(std::move(of_blobs));
    if (stored) found.upstreams.insert(stored->record.upstream);
  }
  HANSA_TRY(const auto tags, view.tags_of(repository, item.local->digest, catalog::max_examined_tags));
  for (const oci::Tag& tag : tags) {
    HANSA_TRY(const auto stored, view.tag_record(repository, tag));
    if (stored) found.upstreams.insert(stored->record.upstream);
  }
  return found;
}

}  // namespace

io::Task<Result<bool>> fetch_upstream_parts(const Rule& rule, const Item& item, bool with_attachments) {
  std::vector<mirror::CopyRequest> requests;
  for (const auto& upstream : rule.upstreams) {
    const auto remote = upstream->rules.upstream_name(item.id.repository);
    if (remote && upstream->settings.on_demand)
      requests.push_back({upstream, *remote, item.id.repository, item.local->digest});
  }
  if (requests.empty()) co_return false;
  const auto read = [&](catalog::Snapshot& view) { return read_provenance(view, rule, item); };
  HANSA_CO_TRY(Provenance provenance,
               co_await rule.ports.catalog.read(catalog::Freshness::local, io::Pool::metadata, read));
  bool has_stored = false;
  const auto copy = [&](mirror::CopyRequest request, bool attachments) -> io::Task<Result<void>> {
    request.referrers = attachments;
    auto copied = co_await rule.upstream_copier->copy(request);
    if (!copied) {
      co_return std::move(copied).error().with_context(std::string("failed to fetch its ") +
                                                       (attachments ? "attachments" : "other platforms") +
                                                       " from the upstream " + request.upstream->client->name());
    }
    has_stored |= copied->result == mirror::CopyResult::copied;
    HANSA_CO_TRY(provenance, co_await rule.ports.catalog.read(catalog::Freshness::current, io::Pool::metadata, read));
    co_return {};
  };
  Result<void> answered;
  for (const mirror::CopyRequest& request : requests) {
    if (!provenance.lacks_children) break;
    auto copied = co_await copy(request, false);
    if (!copied) answered = std::move(copied);
  }
  if (provenance.lacks_children) HANSA_CO_RETURN_IF_ERROR(answered);
  if (!with_attachments || item.subject) co_return has_stored;
  for (const mirror::CopyRequest& request : requests) {
    const upstream::Client& client = *request.upstream->client;
    if (provenance.upstreams.contains(client.name()) || provenance.upstreams.contains(client.identity()))
      HANSA_CO_RETURN_IF_ERROR(co_await copy(request, true));
  }
  co_return has_stored;
}

}  // namespace hansa::push_mirror
