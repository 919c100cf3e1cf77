// LossFinder asks the target of a rule for the children and blobs of images in one repository. It remembers which parts
// the target has, so create a new one for each check. The errors are those of the target and of catalog::Snapshot.
//
// Thread safety: use it on one executor. The rule and the items must outlive the tasks.
#pragma once

#include <set>

#include "extensions/push_mirror/rule.h"
#include "extensions/push_mirror/state/decisions.h"

namespace hansa::push_mirror {

class LossFinder {
 public:
  explicit LossFinder(const Rule& rule) : rule_(rule) {}

  // Returns a child or a blob of the item that the target lacks, if there is one. REQUIRES: this site has the item.
  io::Task<Result<ItemValue>> find_lost_part(const Item& item);

 private:
  const Rule& rule_;
  std::set<oci::Digest> present_;
};

}  // namespace hansa::push_mirror
