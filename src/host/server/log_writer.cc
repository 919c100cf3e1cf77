#include "host/server/log_writer.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

namespace hansa::server {
namespace {

// Removes from `text` what was written. Returns 0, or the errno that ended the attempt.
int write_log_text(int descriptor, std::string_view& text) {
  while (!text.empty()) {
    const ssize_t written = ::write(descriptor, text.data(), text.size());
    if (written >= 0) {
      text.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {  // The parent process may have made standard output non-blocking.
      pollfd output{.fd = descriptor, .events = POLLOUT, .revents = 0};
      ::poll(&output, 1, -1);
    } else if (errno != EINTR) {
      return errno;
    }
  }
  return 0;
}

}  // namespace

LogWriter::~LogWriter() {
  {
    const MutexLock lock(batch_mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
  const MutexLock lock(output_mutex_);
  write_batch();
  if (lost_ > 0) std::fprintf(stderr, "hansa: failed to write %s lines of the log\n", std::to_string(lost_).c_str());
  if (file_ >= 0) ::close(file_);
}

Result<void> LogWriter::open(const std::string& path) {
  std::error_code ignored;  // The next call reports the problem.
  std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  open_error_ = file < 0 ? errno : 0;
  if (file < 0) {
    const std::string reason = std::strerror(open_error_);
    return make_error(ErrorCode::io, Subject::config,
                      "failed to open the log file (log.output, log.audit): " + path + ": " + reason);
  }
  const MutexLock lock(output_mutex_);
  write_batch();
  if (file_ >= 0) ::close(file_);
  file_ = file;
  name_ = "the log " + path;
  return {};
}

void LogWriter::write(std::string_view line) {
  const MutexLock output(output_mutex_);
  {
    const MutexLock lock(batch_mutex_);
    batch_ += line;
  }
  write_batch();
}

void LogWriter::write_soon(std::string_view line) {
  MutexLock lock(batch_mutex_);
  if (batch_.size() + line.size() >= log_batch_bytes || (!thread_.joinable() && !start_thread())) {
    lock.unlock();
    write(line);
    return;
  }
  batch_ += line;
  if (!std::exchange(timed_, true)) wake_.notify_one();
}

std::string LogWriter::failure() {
  if (write_error_ != 0) write_soon("");
  const int error = write_error_ != 0 ? write_error_ : open_error_;
  return error == 0 ? "" : std::strerror(error);
}

void LogWriter::write_batch() {
  {
    const MutexLock lock(batch_mutex_);
    writing_.clear();
    writing_.swap(batch_);
  }
  const std::uint64_t refused = writing_.empty() ? 0 : put(writing_);
  lost_ += refused;
  all_lost_ += refused;
  if (lost_ > 0 && put(loss_report_(lost_)) == 0) lost_ = 0;
}

std::uint64_t LogWriter::put(std::string_view text) {
  const int descriptor = file_ >= 0 ? file_ : stream_;
  std::string_view line_end = within_line_ ? "\n" : "";
  std::string_view rest = text;
  int error = write_log_text(descriptor, line_end);
  if (error == 0) {
    error = write_log_text(descriptor, rest);
    within_line_ = rest.size() < text.size() && text[text.size() - rest.size() - 1] != '\n';
  }
  // A full disk must not stop the registry.
  if (error != 0 && lost_ == 0)
    std::fprintf(stderr, "hansa: cannot write %s: %s\n", name_.c_str(), std::strerror(error));
  write_error_ = error;
  return static_cast<std::uint64_t>(std::ranges::count(rest, '\n'));
}

bool LogWriter::start_thread() {
  try {
    thread_ = std::thread([this] { write_old_batches(); });
  } catch (const std::system_error&) {
    return false;
  }
  pthread_setname_np(thread_.native_handle(), "hansa-log");
  return true;
}

void LogWriter::write_old_batches() {
  for (;;) {
    {
      const MutexLock lock(batch_mutex_);
      while (!timed_ && !stopping_) wake_.wait(batch_mutex_);
      if (stopping_) return;
      wake_.wait_for(batch_mutex_, log_batch_age);
      timed_ = false;
    }
    const MutexLock lock(output_mutex_);
    write_batch();
  }
}

}  // namespace hansa::server
