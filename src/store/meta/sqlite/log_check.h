// Detects whether the write-ahead log (WAL) of a crashed process has lost acknowledged transactions.
//
// SQLite ends the WAL at the first frame with a bad checksum, and assumes that a power failure tore it. The cause can
// also be a flipped bit in a commit that was synced. With synchronous=FULL the two cases can be distinguished, because
// a commit is synced before the next transaction writes anything. If the bad frame is followed by a commit frame and
// then by a later frame, the bad frame was durable and is corrupt.
//
// Frames form a chain: the checksum of each starts from the stored checksum of the previous one, and each carries the
// salts of the WAL header. See "The Write-Ahead Log" in https://sqlite.org/fileformat2.html.
//
// If the WAL header is invalid, SQLite ignores the whole WAL. That loses nothing if the WAL was fully checkpointed, as
// is the case when a crash tears the new header that restarts the WAL. The check therefore compares the pages of the
// WAL with the database. Such a WAL must be emptied before SQLite writes to it. SQLite would keep the salts, and the
// old frames after the new ones would later look like corruption.
//
// empty_log() writes a marker before it truncates the WAL. A power failure during truncation can leave any part of the
// file, and replaying only the start of the WAL would overwrite newer pages in the database with older ones.
//
// Limitation: corruption that affects only the last transaction looks like a torn write and is not detected. The same
// holds for the last two transactions if the commit frame between them is corrupt and has either lost its commit flag
// or has a header that crosses a sector boundary.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/disk.h"
#include "base/result.h"

namespace hansa::meta::sqlite {

enum class LogUse : std::uint8_t {
  read,   // Let SQLite replay the valid part of the WAL.
  empty,  // The WAL is not needed. Call empty_log().
};

// Checks the WAL at `path` without changing it. Fails with ErrorCode::corrupt and recovery instructions if acknowledged
// transactions are unreadable. Blocks.
// REQUIRES: the database uses the page format of vfs.h and synchronous=FULL.
Result<LogUse> check_log(io::File& log, io::File& database, const std::string& path);

// Empties the WAL in two durable steps. It overwrites the header with a marker, for which check_log() returns
// LogUse::empty and SQLite ignores the file. It then truncates the file. A new header may be written only after both
// steps. Blocks.
// REQUIRES: the whole WAL has been durably checkpointed.
Result<void> empty_log(io::File& log);

}  // namespace hansa::meta::sqlite
