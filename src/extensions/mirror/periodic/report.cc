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
  for (const auto list : {&Tally::errors, &Tally::skips}) {
    std::vector<std::string>& lines = this->*list;
    for (const std::string& line : other.*list) {
      if (lines.size() < max_listed_failures && std::ranges::count(lines, line) == 0) lines.push_back(line);
    }
  }
}

}  // namespace hansa::mirror::periodic
