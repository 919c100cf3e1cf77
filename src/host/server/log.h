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
#include "base/io/problems.h"
#include "base/log.h"
#include "base/result.h"

namespace hansa::server {

class LogWriter;

struct LogOptions {
  LogLevel level = LogLevel::info;
  std::string file;             // Appended to, and created with mode 0600. Empty means standard output.
  bool text = false;            // Write readable text instead of JSON.
  bool standard_error = false;  // Without a file, write there instead of to standard output.
};

class ServerLog final : public Logger {
 public:
  // Fails with ErrorCode::io if the file cannot be opened. `clock` must outlive the log.
  static Result<std::unique_ptr<ServerLog>> open(io::Clock& clock, LogOptions options);
  ~ServerLog() override;

  bool enabled(LogLevel level) const override { return level >= level_.load(std::memory_order_relaxed); }
  void write(LogLevel level, std::string_view message, LogFields fields, const std::source_location& where) override;

  ProblemTable* problems() override { return &problems_; }

  // Returns a logger for the access log. Its debug and info lines are written in batches (see log_writer.h), which
  // saves a system call for each. Any other line first writes the batch, so the order is kept.
  Logger& batched() { return batched_; }

  void set_level(LogLevel level) { level_ = level; }
  // Reopens the file after log rotation. On failure the previous file stays in use.
  Result<void> reopen();
  // Returns why the log cannot be written or reopened, or empty text.
  std::string failure() const;
  std::uint64_t lost_lines() const;  // Since the start of the process.

 private:
  class Batched final : public Logger {
   public:
    explicit Batched(ServerLog& log) : log_(log) {}
    bool enabled(LogLevel level) const override { return log_.enabled(level); }
    void write(LogLevel level, std::string_view message, LogFields fields, const std::source_location& where) override;
    ProblemTable* problems() override { return log_.problems(); }

   private:
    ServerLog& log_;
  };

  ServerLog(io::Clock& clock, LogOptions options);
  std::string format(LogLevel level, std::string_view message, LogFields fields,
                     const std::source_location& where) const;

  io::Clock& clock_;
  const LogOptions options_;
  const bool to_journal_;  // Each line starts with its priority.
  std::atomic<LogLevel> level_;
  const std::unique_ptr<LogWriter> writer_;
  Batched batched_{*this};
  ProblemTable problems_{clock_};
};

// Formats `time` as RFC 3339 in UTC with nanoseconds.
std::string format_time(io::WallTime time);

}  // namespace hansa::server
