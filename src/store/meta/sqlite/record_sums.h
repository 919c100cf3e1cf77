// RecordSums computes checksums for comparing two copies of the same records. For each first path component of the
// keys, it adds up 128-bit hashes of (key, mod, value). The result does not depend on the order of the records. Private
// to this module.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "store/meta/store.h"

namespace hansa::meta::sqlite {

class RecordSums {
 public:
  bool add(const KeyValue& record);  // Adds a record. Skips leased keys (liveness/, task/) and returns false for them.
  // Returns pairs of path component and hexadecimal sum, sorted by component.
  std::vector<std::pair<std::string, std::string>> take() const;

 private:
  struct Sum {
    std::uint64_t low = 0;
    std::uint64_t high = 0;
  };
  std::map<std::string, Sum, std::less<>> sums_;
};

}  // namespace hansa::meta::sqlite
