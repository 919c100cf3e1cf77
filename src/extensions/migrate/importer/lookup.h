// What an import from a running registry asks its destination about one repository before it writes (ADR 118). The
// structs are the request and the response of POST /v2/{name}/_hansa/import-lookup.
//
// Thread safety: the functions may be called on any executor.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/request_fields.h"
#include "catalog/catalog.h"
#include "host/config/config.h"
#include "registry/auth/policy.h"

namespace hansa::importer {

inline constexpr const char* lookup_resource = "/_hansa/import-lookup";
inline constexpr std::size_t max_lookup_items = 400;  // In each list. One list of the longest names fits in a request.

struct Lookup {
  std::optional<std::string> tags_after = {};  // Asks for a page of tags. The first one follows "".
  std::vector<oci::Tag> absent_tags = {};
  std::vector<oci::Digest> blobs = {};
  std::vector<oci::Digest> manifests = {};
  bool purged = false;  // Asks for LookupAnswer::purged.
};
void for_fields(Is<Lookup> auto& lookup, auto field) {
  field.sparse("tagsAfter", lookup.tags_after);
  field.sparse("absentTags", lookup.absent_tags);
  field.sparse("blobs", lookup.blobs);
  field.sparse("manifests", lookup.manifests);
  field.sparse("purged", lookup.purged);
}

struct PresentTag {
  oci::Tag name;
  oci::Digest digest;
  std::string media_type;
  std::string imported_from;  // See oci::imported_from_header. Empty after any other push.
};
void for_fields(Is<PresentTag> auto& tag, auto field) {
  field("name", tag.name);
  field("digest", tag.digest);
  field("mediaType", tag.media_type);
  field("importedFrom", tag.imported_from);
}

// Operations: lookUpForImport.
struct LookupAnswer {
  // Who may pull: anyone ("public"), anyone with a login ("internal"), or only those who were chosen ("private").
  std::string visibility;
  std::vector<PresentTag> tags;                // In byte order. A page with fewer than max_lookup_items is the last.
  std::map<std::string, oci::Digest> deleted;  // The absent tags that a client has deleted, with their last values.
  // For each blob that needs no transfer, a repository with it: the one of the request, or one that all its readers can
  // read too. Any other blob must come from the source, which could otherwise publish it by naming its digest.
  std::map<std::string, oci::RepositoryName> locations;
  std::vector<oci::Digest> deleted_manifests;  // Those of the request that a client has deleted or purged.
  // The manifests and blobs that the purges in the activity log have named, unless the repository uses them again.
  std::vector<oci::Digest> purged;
};
void for_fields(Is<LookupAnswer> auto& answer, auto field) {
  field("visibility", answer.visibility);
  field("tags", answer.tags);
  field("deleted", answer.deleted);
  field("locations", answer.locations);
  field("deletedManifests", answer.deleted_manifests);
  field("purged", answer.purged);
}

// The settings that decide who may pull outside namespaces. The default value lets anyone pull.
struct ReadRules {
  bool has_login = false;
  bool has_only_token_server = false;
  std::shared_ptr<const auth::ConfiguredPolicy> policy = nullptr;

  static ReadRules of(const config::Config& config);
};

// Leaves any error in `fields`.
Lookup read_lookup(RequestFields& fields);
// Fails like registry::require() unless `who` may pull. A lookup that asks only for `purged` needs the right to push
// instead, so that a user who may only push imports no purged content either. The references must outlive the task.
io::Task<Result<LookupAnswer>> answer_lookup(catalog::Catalog& catalog, const auth::Permissions& who, ReadRules rules,
                                             const oci::RepositoryName& repository, const Lookup& lookup);

}  // namespace hansa::importer
