// ServerLog is the production Logger. It writes readable text for terminals, or JSON lines in zot's format:
//
//   {"time":"2026-08-01T10:00:00.123456789Z","level":"info","message":"...","field":"...","caller":"src/a/b.cc:12",
//    "goroutine":4711}
//
// `goroutine` is the thread id. The field keeps zot's name because log collectors set up for zot expect it.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/result.h"

namespace spdlog::sinks {
class sink;
}

namespace hansa::server {

struct LogOptions {
  LogLevel level = LogLevel::info;
  std::string file;   // Appended to, and created with mode 0600. Empty means standard output.
  bool text = false;  // Write readable text instead of JSON.
};

class ServerLog final : public Logger {
 public:
  // Fails with ErrorCode::io if the file cannot be opened. `clock` must outlive the log.
  static Result<std::unique_ptr<ServerLog>> open(io::Clock& clock, LogOptions options);
  ~ServerLog() override;

  bool enabled(LogLevel level) const override { return level >= level_.load(std::memory_order_relaxed); }
  void write(LogLevel level, std::string_view message, LogFields fields, const std::source_location& where) override;

  void set_level(LogLevel level) { level_ = level; }
  // Reopens the file after log rotation. On failure the previous file stays in use.
  Result<void> reopen();

 private:
  ServerLog(io::Clock& clock, LogOptions options)
      : clock_(clock), options_(std::move(options)), level_(options_.level) {}
  std::string json_line(LogLevel level, std::string_view message, LogFields fields,
                        const std::source_location& where) const;
  std::string text_line(LogLevel level, std::string_view message, LogFields fields) const;

  io::Clock& clock_;
  const LogOptions options_;
  std::atomic<LogLevel> level_;
  Mutex mutex_;
  std::shared_ptr<spdlog::sinks::sink> sink_ HANSA_GUARDED_BY(mutex_);
};

// Formats `time` as RFC 3339 in UTC with nanoseconds.
std::string format_time(io::WallTime time);
// Returns `text` as a quoted JSON string of printable ASCII. Invalid UTF-8 is replaced.
std::string json_string(std::string_view text);

}  // namespace hansa::server
