// Reads a bucket of a bbolt database, such as zot's meta.db. bbolt has no C or C++ implementation. Its file format
// (version 2) is a B+ tree of fixed-size pages in the byte order of the machine, which must be little-endian here.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "extensions/migrate/zot/record_source.h"

namespace hansa::importer::zot {

// Returns the records of the top-level bucket `bucket` in key order, without nested buckets. The source fails with
// ErrorCode::corrupt if the file is not a valid database. No other process may write the file meanwhile, and `disk`
// must outlive the source.
std::unique_ptr<RecordSource> bolt_bucket(io::Disk& disk, std::string path, std::string bucket);

struct BoltBytes {
  std::uint64_t size = 0;
  std::function<Result<std::size_t>(std::uint64_t offset, Bytes out)> read;  // Like io::File::read().
};
using NextRecords = std::function<Result<std::vector<Record>>()>;  // Like RecordSource::next(), but it blocks.
// Does the same as bolt_bucket() for any source of bytes.
NextRecords bolt_records(BoltBytes file, std::string bucket);

// Returns a short text that differs between databases, and does not change while the file is unchanged. Blocks.
Result<std::string> bolt_fingerprint(io::Disk& disk, const std::string& path);
// Returns the id under which an import remembers the database. Each member of a zot cluster has a file of its own.
inline Result<std::string> bolt_source_id(io::Disk& disk, const std::string& path) {
  HANSA_TRY(const std::string fingerprint, bolt_fingerprint(disk, path));
  return "meta.db-" + fingerprint;
}

}  // namespace hansa::importer::zot
