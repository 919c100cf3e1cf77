// TemporaryFiles names and creates files in the directory tmp/ of a cache, which the next start empties. Thread-safe.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "base/io/disk.h"
#include "base/io/random.h"

namespace hansa::blob {

class TemporaryFiles {
 public:
  TemporaryFiles(io::Disk& disk, io::Random& random, const std::string& cache_directory)
      : disk_(disk), random_(random), directory_(cache_directory + "/tmp") {}

  const std::string& directory() const { return directory_; }
  std::string path(const std::string& name) const { return directory_ + "/" + name; }
  std::string new_name() const {
    constexpr std::size_t random_bytes = 12;
    return random_.hex(random_bytes);
  }
  // Creates the file, and the directory if it has been removed. Blocks.
  Result<std::unique_ptr<io::File>> create(const std::string& name) const {
    auto file = disk_.open(path(name), io::OpenMode::create_new);
    if (file || file.error().code != ErrorCode::not_found) return file;
    HANSA_CHECK(disk_.make_directories(directory_));
    return disk_.open(path(name), io::OpenMode::create_new);
  }

 private:
  io::Disk& disk_;
  io::Random& random_;
  const std::string directory_;
};

}  // namespace hansa::blob
