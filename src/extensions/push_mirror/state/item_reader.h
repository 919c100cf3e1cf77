// Reads the items of a rule from the view. Their state follows from the records alone, so every node finds the same
// one, whichever node does the work. The errors are those of catalog::Snapshot.
//
// Thread safety: ItemReader has the rules of catalog::Snapshot. The tasks may run on any executor, and use a pool
// thread and one snapshot for each page. Their arguments must outlive them.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <vector>

#include "base/oci/image_walk.h"
#include "extensions/push_mirror/rule.h"
#include "extensions/push_mirror/state/decisions.h"

namespace hansa::push_mirror {

// Returns true for a tag like "sha256-<hex>.sig". Without the suffix, it names an image or an index of referrers.
bool is_cosign_tag(const oci::Tag& tag);

// Returns a record with the revisions 0 if there is none.
Result<catalog::Stored<RuleRecord>> read_rule_record(catalog::Snapshot& view, std::string_view rule);
Result<catalog::Stored<RuleRecord>> read_rule_record(const Rule& rule);

class ItemReader {
 public:
  // Both arguments must outlive the reader.
  ItemReader(catalog::Snapshot& view, const Rule& rule) : view_(view), rule_(rule) {}

  Result<Item> read(const ItemId& id);
  // Returns the manifest and its existing children at any depth, each before those that list it. This method and the
  // next one fail with ErrorCode::too_many beyond the limits of oci::ImageWalk.
  Result<std::vector<oci::Digest>> manifests_of(const oci::RepositoryName& repository, const oci::Digest& digest);
  // Returns the attachments of the manifest and of its children, and their attachments.
  Result<std::vector<ItemId>> attachments_of(const oci::RepositoryName& repository, const oci::Digest& digest);
  // Returns the tags of the manifest and of those that it is a part of.
  Result<std::vector<oci::Tag>> tags_above(const oci::RepositoryName& repository, const oci::Digest& digest);

 private:
  Result<bool> is_referrers_index(const oci::RepositoryName& repository, const oci::Tag& tag);
  // Returns false if the repository lacks the manifest.
  Result<bool> add_children(const oci::RepositoryName& repository, const oci::Digest& digest,
                            oci::ImageWalk<oci::Digest>& walk);
  Result<void> read_record(Item& item);
  Result<void> read_local(Item& item);
  Result<void> select_attachment(Item& item);

  catalog::Snapshot& view_;
  const Rule& rule_;
  catalog::Revision new_after_ = 0;  // See Local::is_new. It is set by read_record().
};

// These read a new snapshot on the caller's thread.
Result<Item> read_item(const Rule& rule, const ItemId& id);
Result<std::vector<Item>> read_attachments(const Item& image, const Rule& rule);

// Returns the repositories that the rule selects or has records of.
io::Task<Result<std::set<oci::RepositoryName>>> list_repositories(const Rule& rule);
// Returns the tags and the referrers of a repository, and the items that have a record.
io::Task<Result<std::set<ItemId>>> list_items(const Rule& rule, const oci::RepositoryName& repository);
// Passes the items to `consume`, page by page, on the caller's executor.
io::Task<Result<void>> read_items(const Rule& rule, const std::set<ItemId>& ids,
                                  std::function<io::Task<Result<void>>(std::vector<Item>)> consume);

}  // namespace hansa::push_mirror
