// The registration of a process that may answer reads under a lease (docs/design/read-leases.md).
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "base/io/time.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

inline constexpr std::string_view reader_prefix = "reader/";  // Followed by the boot nonce of the process.

inline constexpr io::Duration default_read_lease = std::chrono::seconds(2);
inline constexpr io::Duration min_read_lease = std::chrono::milliseconds(100);
// A node that cannot tell who the readers are waits this long, so a higher value needs a new format.
inline constexpr io::Duration max_read_lease = std::chrono::seconds(10);

struct ReaderRecord : RecordBase {
  std::string node;
  io::Duration span{};   // The length of each lease. It is stored in milliseconds, rounded up, and never changes.
  bool revoked = false;  // The reader may not renew its lease.
};

std::string encode(const ReaderRecord& record);
Result<ReaderRecord> decode_reader(std::string_view value);

}  // namespace hansa::catalog
