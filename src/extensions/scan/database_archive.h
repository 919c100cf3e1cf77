// DatabaseArchive unpacks the two files of a trivy database in short steps. It ignores all other entries, and uses no
// name from the archive as a path.
//
// Thread safety: one caller at a time. step() blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "base/tar/reader.h"
#include "extensions/scan/database_format.h"

namespace hansa::scan {

class DatabaseArchive {
 public:
  // `file` is a gzipped tar archive, and `directory` receives the files.
  DatabaseArchive(io::Disk& disk, DatabaseKind kind, std::string file, std::string directory);

  // Returns true when the files are complete and synced. Fails with ErrorCode::invalid for a malformed archive.
  Result<bool> step();

 private:
  Result<std::size_t> read_file(Bytes out);
  Result<bool> begin_entry();  // Returns false at the end of the archive.

  io::Disk& disk_;
  const DatabaseFormat format_;
  const std::string file_;
  const std::string directory_;
  std::unique_ptr<io::File> in_;
  std::uint64_t position_ = 0;  // In `in_`.
  tar::Reader reader_;
  bool in_entry_ = false;
  std::unique_ptr<io::File> out_;  // Null while an entry is being skipped.
  std::uint64_t offset_ = 0;       // In `out_`.
  std::vector<std::byte> buffer_;
};

}  // namespace hansa::scan
