#include "extensions/mirror/periodic/report.h"

#include <algorithm>

namespace hansa::mirror::periodic {

void Tally::add(const Tally& other) {
  repositories += other.repositories;
  copied += other.copied;
  unchanged += other.unchanged;
  skipped += other.skipped;
  failed += other.failed;
  fetched_bytes += other.fetched_bytes;
  retry = retry || other.retry;
  for (const std::string& error : other.errors) {
    if (errors.size() < max_listed_failures && std::ranges::count(errors, error) == 0) errors.push_back(error);
  }
}

}  // namespace hansa::mirror::periodic
