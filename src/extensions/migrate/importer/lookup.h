// What an import from a running registry asks its destination about one repository before it writes (ADR 118). The
// structs are the request and the answer of operations::look_up_for_import.
//
// Thread safety: the functions may be called on any executor.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/json_fields.h"
#include "catalog/catalog.h"
#include "host/config/config.h"
#include "registry/auth/policy.h"

namespace hansa::importer {

inline constexpr std::size_t max_lookup_items = 400;  // In each list. One list of the longest names fits in a request.

struct Lookup {
  std::optional<std::string> tags_after = {};  // The first page follows "".
  std::vector<oci::Tag> absent_tags = {};
  std::vector<oci::Digest> blobs = {};
  std::vector<oci::Digest> manifests = {};
  bool purged = false;
};
void for_fields(Is<Lookup> auto& lookup, auto field) {
  field.sparse("tagsAfter", lookup.tags_after, {"Asks for the 400 tags after this name.", FieldFormat::text});
  field.sparse("absentTags", lookup.absent_tags, {.max = max_lookup_items});
  field.sparse("blobs", lookup.blobs, {.about = "Digests.", .max = max_lookup_items});
  field.sparse("manifests", lookup.manifests, {.about = "Digests.", .max = max_lookup_items});
  field.sparse("purged", lookup.purged, {"Asks for the digests that were purged."});
}

struct PresentTag {
  oci::Tag name;
  oci::Digest digest;
  std::string media_type;
  std::string imported_from;
};
void for_fields(Is<PresentTag> auto& tag, auto field) {
  field("name", tag.name);
  field("digest", tag.digest);
  field("mediaType", tag.media_type);
  field("importedFrom", tag.imported_from, {"The header Hansa-Imported-From of its last push, or empty."});
}

struct LookupAnswer {
  static constexpr const char* about = "The repository need not exist.";
  std::string visibility;
  std::vector<PresentTag> tags;  // In byte order. A page with fewer than max_lookup_items is the last.
  std::map<std::string, oci::Digest> deleted;
  // Any other blob must come from the source, which could otherwise publish it by naming its digest.
  std::map<std::string, oci::RepositoryName> locations;
  std::vector<oci::Digest> deleted_manifests;
  std::vector<oci::Digest> purged;
};
void for_fields(Is<LookupAnswer> auto& answer, auto field) {
  field("visibility", answer.visibility,
        {.about = "Whether anyone, every user or only chosen users may pull, also outside namespaces.",
         .choices = "public internal private"});
  field("tags", answer.tags);
  field("deleted", answer.deleted,
        {"The last digest of each of `absentTags` that a client has deleted, as far as the history knows."});
  field("locations", answer.locations,
        {"For each of `blobs` that needs no transfer, a repository with it: this one, a public one, or one in the same "
         "namespace."});
  field("deletedManifests", answer.deleted_manifests,
        {"Those of `manifests` that a client has deleted or purged, as far as the history knows."});
  field("purged", answer.purged,
        {"If the request asks for them, the manifests and blobs that the purges in the activity log have named, unless "
         "the repository uses them again."});
}

// The settings that decide who may pull outside namespaces. The default value lets anyone pull.
struct ReadRules {
  bool has_login = false;
  bool has_only_token_server = false;
  std::shared_ptr<const auth::ConfiguredPolicy> policy = nullptr;

  static ReadRules of(const config::Config& config);
};

// Fails like registry::require() unless `who` may pull. A lookup that asks only for `purged` needs the right to push
// instead, so that a user who may only push imports no purged content either. The references must outlive the task.
io::Task<Result<LookupAnswer>> answer_lookup(catalog::Catalog& catalog, const auth::Permissions& who, ReadRules rules,
                                             const oci::RepositoryName& repository, const Lookup& lookup);

}  // namespace hansa::importer
