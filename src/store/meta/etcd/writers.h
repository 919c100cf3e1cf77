// Writer records prove that etcd still has the commits that a view has seen, even after etcd has compacted them (H2).
//
// Every commit also writes `writer/<id>`, whose id belongs to one process. The commit requires that the record is not
// older than the last commit of that process, so a record that a restore has set back is never written again. See
// docs/adr/0069-writer-records-and-shared-alarms.md.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "store/meta/etcd/channel.h"
#include "store/meta/key_names.h"

namespace hansa::meta::etcd {

inline constexpr std::string_view writer_prefix = key_name::writer;
// The number of writer records that are kept. All members must use the same number.
inline constexpr std::size_t max_writers = 4096;

// The revision of the last commit of each process, by the key of its record without etcd's prefix.
using Writers = std::map<std::string, Revision>;

Result<Writers> read_writers(Snapshot& view);
// Reads the records under etcd's `prefix`, and fails with ErrorCode::unavailable if the endpoint has not reached
// `revision`. Its other errors are those of Channel.
io::Task<Result<Writers>> read_writers(Channel& channel, std::string prefix, Revision revision, io::Duration deadline);

// Returns true if `later` lacks a commit that `earlier` shows, and therefore does not continue the same history. A
// missing record is not evidence if surplus_writers() may have chosen it.
bool lacks_commits(const Writers& later, const Writers& earlier);
// Returns the oldest records beyond max_writers, as many as one commit may delete.
Writers surplus_writers(const Writers& writers);

// The writer record of this process.
//
// Thread safety: all methods are thread-safe.
class OwnWriter {
 public:
  struct State {
    std::string key;
    Revision committed = 0;  // The newest revision at which the record is known to have been written.
  };
  explicit OwnWriter(std::string id) : id_(std::move(id)), state_{.key = key_of(0)} {}

  State state() const;
  // Notes that `key` was written at `revision`. Other keys than the current one are ignored.
  void observe(std::string_view key, Revision revision);
  // Continues with a new record, and leaves the old one as evidence for the other members.
  void renew();

 private:
  std::string key_of(std::uint64_t generation) const;

  const std::string id_;
  mutable Mutex mutex_;
  std::uint64_t generation_ HANSA_GUARDED_BY(mutex_) = 0;
  State state_ HANSA_GUARDED_BY(mutex_);
};

// Makes `request` fail, and read the record, if etcd lacks the last commit of `writer`.
void require_last_commit(TxnRequest& request, std::string_view prefix, const OwnWriter::State& writer);
// Returns true if a request failed for that reason.
bool missed_last_commit(const TxnReply& reply, const OwnWriter::State& writer);

}  // namespace hansa::meta::etcd
