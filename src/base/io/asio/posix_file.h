// The POSIX implementation of io::File. Files are opened in posix_disk.cc.
#pragma once

#include <string>
#include <utility>

#include "base/io/disk.h"

namespace hansa::io::asio {

// Owns a file descriptor. The value -1 means none.
class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  ~Descriptor();
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  Descriptor& operator=(Descriptor&&) = delete;
  int get() const { return fd_; }

 private:
  int fd_;
};

// Converts the current errno to an error with the message "<what> <path>: <reason>".
Error path_error(const char* what, const std::string& path);

class PosixFile final : public File {
 public:
  PosixFile(std::string path, Descriptor fd) : path_(std::move(path)), fd_(std::move(fd)) {}
  ~PosixFile() override;  // Never blocks an event loop.
  Result<std::size_t> read(std::uint64_t offset, Bytes out) override;
  Result<void> write(std::uint64_t offset, ConstBytes data) override;
  Result<void> sync() override;
  void start_writeback(std::uint64_t offset, std::uint64_t length) override;
  void drop_cache() override;
  Result<void> truncate(std::uint64_t length) override;
  Result<std::uint64_t> size() override;
  Result<std::uint64_t> links() override;
  int descriptor() const override { return fd_.get(); }

 private:
  const std::string path_;
  Descriptor fd_;
};

}  // namespace hansa::io::asio
