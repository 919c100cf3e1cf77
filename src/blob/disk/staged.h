// A staged blob: a file in staging/ with the hash and the chunk sums of what was appended so far. Private to the store.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "blob/disk/headroom.h"
#include "blob/disk/sidecar.h"
#include "blob/store.h"
#include "io/disk.h"

namespace hansa::blob::disk {

class DiskStaged final : public StagedBlob {
 public:
  DiskStaged(std::string id, std::string path, std::unique_ptr<io::File> file, oci::Algorithm algorithm,
             const Headroom& headroom)
      : id_(std::move(id)), path_(std::move(path)), file_(std::move(file)), hasher_(algorithm), headroom_(headroom) {}
  ~DiskStaged() override;
  DiskStaged(const DiskStaged&) = delete;
  DiskStaged& operator=(const DiskStaged&) = delete;

  std::uint64_t size() const override { return size_; }
  io::Task<Result<void>> append(ConstBytes data) override;
  io::Task<Result<void>> append_direct(ConstBytes data) override;
  io::Task<Result<void>> check_room(std::uint64_t more) override;
  oci::Algorithm algorithm() const override { return hasher_.algorithm(); }

  const std::string& id() const { return id_; }
  const std::string& path() const { return path_; }
  // Of one that was given no file: settle() makes it.
  void make_file_later(io::Disk& disk) { unmade_on_ = &disk; }
  // REQUIRES: settle() has succeeded.
  io::File& file() { return *file_; }
  bool usable() const override { return file_ != nullptr || unmade_on_ != nullptr; }
  std::unique_ptr<io::File> take_file() { return std::move(file_); }
  oci::Digest digest() const { return hasher_.digest(); }
  ChunkSums sums() const { return summer_.sums(); }
  // False once something was appended past the page cache: whoever reads it first reads the disk.
  bool is_cached() const { return cached_; }

  // Blocking halves, for the pools.
  enum class Way : std::uint8_t { cached, direct };
  Result<void> append_now(ConstBytes data, Way way = Way::cached);
  // The file ends where the appended bytes end, also after an append that failed. An error if it is not usable.
  Result<void> settle();
  // Of a file that was there before: hashes what it holds, from its start (H12), a piece at each call. Whether that was
  // all.
  Result<bool> rehash_piece();
  // Hands the next piece behind `at` to another hasher than the running one. Whether that was all.
  Result<bool> hash_piece(oci::Hasher& hasher, std::uint64_t& at);

 private:
  Error ended_early() const;

  std::string id_;
  std::string path_;
  std::unique_ptr<io::File> file_;
  oci::Hasher hasher_;
  ChunkSummer summer_;
  const Headroom& headroom_;
  std::uint64_t size_ = 0;
  std::uint64_t flushed_ = 0;  // write-back was started up to here
  bool has_tail_ = false;      // a failed append left bytes behind the end
  bool cached_ = true;
  io::Disk* unmade_on_ = nullptr;
};

class DiskStagedReader final : public StagedReader {
 public:
  explicit DiskStagedReader(std::unique_ptr<io::File> file) : file_(std::move(file)) {}
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return file_->descriptor(); }
  io::Task<Result<std::uint64_t>> size() override;

 private:
  const std::unique_ptr<io::File> file_;
};

}  // namespace hansa::blob::disk
