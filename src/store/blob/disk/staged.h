// A file in staging/ with the running hash and chunk checksums of its content.
#pragma once

#include <memory>
#include <string>

#include "base/io/disk.h"
#include "store/blob/disk/background_io.h"
#include "store/blob/disk/sidecar.h"
#include "store/blob/disk/write_space.h"
#include "store/blob/store.h"

namespace hansa::blob::disk {

class DiskStaged final : public StagedBlob {
 public:
  DiskStaged(std::string id, std::string path, std::unique_ptr<io::File> file, oci::Algorithm algorithm,
             WriteSpace& space, BackgroundIo& background)
      : id_(std::move(id)),
        path_(std::move(path)),
        file_(std::move(file)),
        hasher_(algorithm),
        space_(space),
        background_(background) {}
  ~DiskStaged() override;
  DiskStaged(const DiskStaged&) = delete;
  DiskStaged& operator=(const DiskStaged&) = delete;

  std::uint64_t size() const override { return size_; }
  io::Task<Result<void>> append(ConstBytes data) override;
  io::Task<Result<void>> check_space(std::uint64_t more) override;
  oci::Algorithm algorithm() const override { return hasher_.algorithm(); }

  const std::string& id() const { return id_; }
  const std::string& path() const { return path_; }
  // Defers creation of the file to settle(). For an object constructed without a file.
  void make_file_later(io::Disk& disk) { deferred_disk_ = &disk; }
  // REQUIRES: settle() has succeeded.
  io::File& file() { return *file_; }
  bool usable() const override { return file_ != nullptr || deferred_disk_ != nullptr; }
  std::unique_ptr<io::File> take_file() { return std::move(file_); }
  // Returns false if the file must be hashed again to get its digest with `wanted`.
  bool has_digest(oci::Algorithm wanted) const { return hash_is_current_ && algorithm() == wanted; }
  // REQUIRES: has_digest(algorithm()).
  oci::Digest digest() const { return hasher_.digest(); }
  ChunkSums sums() const { return summer_.sums(); }

  // The functions below block and run on a pool thread.
  Result<void> append_now(ConstBytes data);
  // Creates the file if that was deferred, and truncates what a failed append left. Fails if the blob is not usable().
  Result<void> settle();
  // Hashes the next piece of a reopened file, starting from its beginning (H12). Returns true when done.
  Result<bool> rehash_piece();
  // Feeds the piece at `at` to a separate hasher and advances `at`. Returns true when done.
  Result<bool> hash_piece(oci::Hasher& hasher, std::uint64_t& at);

 private:
  io::Task<Result<void>> hash_while_writing(ConstBytes data);
  Result<void> write_now(ConstBytes data);
  Error ended_early() const;

  std::string id_;
  std::string path_;
  std::unique_ptr<io::File> file_;
  oci::Hasher hasher_;
  ChunkSummer summer_;
  WriteSpace& space_;
  BackgroundIo& background_;
  std::uint64_t size_ = 0;
  std::uint64_t flushed_ = 0;  // Writeback has been started up to this offset.
  bool has_tail_ = false;      // A failed append left bytes beyond size_.
  // False after hasher_ received bytes whose write failed.
  bool hash_is_current_ = true;
  // Set while creation of the file is deferred.
  io::Disk* deferred_disk_ = nullptr;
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
