#include "app/server/start_pages.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <fstream>
#include <string>

namespace hansa::server {
namespace {

// Returns the resident size of all read-only file mappings in KiB.
std::uint64_t resident_file_kib() {
  std::ifstream maps("/proc/self/smaps");
  std::string line;
  std::uint64_t resident = 0;
  bool counts = false;
  while (std::getline(maps, line)) {
    // A header such as "7f12-7f34 r-xp 00000000 fe:00 123 /usr/lib/x.so" precedes fields such as "Rss:  12 kB".
    const auto space = line.find(' ');
    if (line.starts_with("Rss:")) {
      if (counts) resident += std::stoull(line.substr(4));
    } else if (space != std::string::npos && line.substr(0, space).contains('-')) {
      const std::string permissions = line.substr(space + 1, 4);
      counts = (permissions == "r--p" || permissions == "r-xp") && line.contains('/');
    }
  }
  return resident;
}

TEST(StartPages, ReleasingReducesResidentMemory) {
  const std::uint64_t before = resident_file_kib();
  release_startup_pages();
  EXPECT_LT(resident_file_kib(), before * 3 / 4);
}

}  // namespace
}  // namespace hansa::server
