// Remover deletes items at the target. Some registries delete only by digest, which removes all tags of a manifest and
// breaks the indexes that list it. It then deletes only a manifest that nothing else needs.
//
// Thread safety: use it on one executor. Its arguments must outlive it, and it must outlive its tasks.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/io/semaphore.h"
#include "extensions/push_mirror/transfer/outcomes.h"

namespace hansa::push_mirror {

class Remover {
 public:
  Remover(const Rule& rule, const ItemWriter& writer, Outcomes& outcomes)
      : rule_(rule), writer_(writer), outcomes_(outcomes) {}

  // Works on those of the items whose deletion is allowed or has a conflict. They are of one repository. Continues
  // after an error, and returns the first one.
  io::Task<Result<void>> remove(std::vector<ItemId> ids);
  // Waits for a running deletion by digest. Later ones see the tags that this site had before the call.
  io::Task<Result<void>> await_deletion(const oci::RepositoryName& repository);

 private:
  struct Use {
    oci::Tag tag;
    oci::Digest value;  // Of the tag.
  };
  // The tags of the target that need each manifest.
  struct Uses {
    io::MonotonicTime listed;
    io::Duration took;
    std::multimap<oci::Digest, Use> of_manifest = {};
    std::optional<Error> denial = {};  // Set if the target, maybe by a pull rule, does not show one of its indexes.
  };
  io::Task<Result<void>> remove_one(Item& item, std::optional<Uses>& uses);
  io::Task<Result<void>> purge_unknown_children(const Item& item);
  io::Task<Result<void>> remove_by_digest(const Item& item, const oci::Digest& digest, std::optional<Uses>& uses);
  io::Task<Result<bool>> is_subject_tagged(const Item& item, std::optional<Uses>& uses);
  io::Task<Result<void>> refresh_uses(const oci::RepositoryName& destination, std::optional<Uses>& uses);
  io::Task<Result<Uses>> list_uses(const oci::RepositoryName& destination);
  Result<void> check_unused(const Item& item, const oci::Digest& digest, const Uses& uses) const;

  const Rule& rule_;
  const ItemWriter& writer_;
  Outcomes& outcomes_;
  io::PerClientSemaphore deletions_{"deletions by digest", 1};
};

}  // namespace hansa::push_mirror
