// Copies the index file from a peer, which is far cheaper than reading every manifest and configuration. The receiver
// must then compare the copy with its own view.
//
//   search.copy   {identity, copy, offset} -> {copy, size, digest} + up to max_copy_part_bytes of the file
//
// `identity` is Index::identity(). `copy` names one state of the file, and is empty in the first request. `digest` is
// that of the body, which the peer protocol does not authenticate.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "extensions/search/index.h"
#include "extensions/search/service.h"
#include "store/meta/replica/feed_thread.h"

namespace hansa::search {

inline constexpr std::string_view copy_verb = "search.copy";
inline constexpr std::uint64_t min_copied_manifests = 200;  // A smaller index is built in a moment.
inline constexpr std::size_t max_copy_part_bytes = 1 * MiB;
inline constexpr std::size_t max_copy_attempts = 4;
// The time limit of one part. The peer also ends a copy from which nothing was requested for this long.
inline constexpr io::Duration max_copy_part_time = std::chrono::seconds(10);
// Further receivers may join a copy for this long. Without a limit, they could let the peer's WAL grow without end.
inline constexpr io::Duration max_copy_join_time = std::chrono::minutes(5);

// CopySource answers the requests of peers. It needs no second file, because Index::freeze() keeps the file unchanged.
//
// Thread safety: use it on the thread that writes the index. The arguments of the constructor must outlive it.
class CopySource {
 public:
  CopySource(const Ports& ports, Index& index) : ports_(ports), index_(index) {}

  // Blocks. Fails with ErrorCode::unsupported for another identity, and with unavailable if the copy has ended.
  Result<io::PeerResponse> answer(const std::string& arguments);
  void end_if_idle();
  void end() { copy_.reset(); }

 private:
  struct Copy {
    IndexView frozen;
    std::unique_ptr<io::File> file;
    std::string name;
    io::MonotonicTime began;
    io::MonotonicTime used;
  };
  Result<void> begin();

  const Ports& ports_;
  Index& index_;
  std::optional<Copy> copy_;
};

// Writes the file of some peer to Index::copy_path(), and returns whether it succeeded. `thread` does the blocking
// work. Fails only with ErrorCode::cancelled. REQUIRES: Ports::peers is set, and the arguments outlive the task.
io::Task<Result<bool>> fetch_index(const Ports& ports, const Index& index, meta::FeedThread& thread);

}  // namespace hansa::search
