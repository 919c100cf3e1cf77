// LogWriter appends lines to a file or to a standard stream, in the order of the calls.
//
// It drops no line to keep up: if the output is slow, callers wait. Lines that the system refuses, as on a full disk,
// are counted, and the count is written as soon as the output accepts lines again.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "base/bytes.h"
#include "base/mutex.h"
#include "base/result.h"

namespace hansa::server {

// A batch is written when it has this size or this age. A process that is killed loses the current batch.
inline constexpr std::size_t log_batch_bytes = 64 * KiB;
inline constexpr std::chrono::milliseconds log_batch_age{50};

class LogWriter {
 public:
  using LossReport = std::function<std::string(std::uint64_t lost_lines)>;  // Returns a line.

  // Writes to the descriptor `stream` until open() succeeds.
  LogWriter(int stream, LossReport loss_report) : stream_(stream), loss_report_(std::move(loss_report)) {}
  ~LogWriter();  // Writes the current batch.
  LogWriter(const LogWriter&) = delete;
  LogWriter& operator=(const LogWriter&) = delete;

  // Writes the current batch, and appends later lines to `path`. Creates the file with mode 0600, and its directory.
  // Fails with ErrorCode::io, and then keeps the previous output.
  Result<void> open(const std::string& path);

  // Writes the current batch and `line`, which must end with a line feed, before it returns.
  void write(std::string_view line);
  // Adds `line` to the current batch.
  void write_soon(std::string_view line);

  // Returns why the last write or the last open() has failed, or empty text. After a failed write, it schedules a write
  // of the count of the lost lines, so that a quiet log recovers too. It does not wait for the output.
  std::string failure();
  std::uint64_t lost_lines() const { return all_lost_; }

 private:
  void write_batch() HANSA_REQUIRES(output_mutex_);
  // Returns how many lines of `text` were not written completely.
  std::uint64_t put(std::string_view text) HANSA_REQUIRES(output_mutex_);
  bool start_thread() HANSA_REQUIRES(batch_mutex_);
  void write_old_batches();

  const int stream_;
  const LossReport loss_report_;

  Mutex output_mutex_;  // Taken before batch_mutex_, so that other threads can add lines during a write.
  int file_ HANSA_GUARDED_BY(output_mutex_) = -1;
  std::string name_ HANSA_GUARDED_BY(output_mutex_) = "the log";
  std::string writing_ HANSA_GUARDED_BY(output_mutex_);
  bool within_line_ HANSA_GUARDED_BY(output_mutex_) = false;  // A failed write has left an incomplete line.
  std::uint64_t lost_ HANSA_GUARDED_BY(output_mutex_) = 0;    // Refused lines that have not been reported.
  std::atomic<std::uint64_t> all_lost_ = 0;
  std::atomic<int> write_error_ = 0;  // The errno of the last write, or 0.
  std::atomic<int> open_error_ = 0;

  Mutex batch_mutex_;
  std::string batch_ HANSA_GUARDED_BY(batch_mutex_);
  bool timed_ HANSA_GUARDED_BY(batch_mutex_) = false;  // The thread is going to write the batch.
  bool stopping_ HANSA_GUARDED_BY(batch_mutex_) = false;
  std::condition_variable_any wake_;
  std::thread thread_;  // Started for the first batch.
};

}  // namespace hansa::server
