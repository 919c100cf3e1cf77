// RecordSource reads one table of zot's metadata database, whichever backend stores it. The source is never modified.
//
// Thread safety: use a source from one task at a time.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/io/task.h"
#include "base/result.h"

namespace hansa::importer::zot {

inline constexpr std::size_t max_record_bytes = 64 * MiB;

struct Record {
  std::string key;
  std::string value;
};

class RecordSource {
 public:
  virtual ~RecordSource() = default;
  // Returns the location of the table for messages. It contains no secret.
  virtual std::string location() const = 0;
  // Returns further records in any order, or none at the end. A record may be returned twice. A table that does not
  // exist is empty.
  virtual io::Task<Result<std::vector<Record>>> next() = 0;
};

}  // namespace hansa::importer::zot
