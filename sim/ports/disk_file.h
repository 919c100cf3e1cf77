// The open files and directory locks of a SimDisk. Both become invalid when the disk stops.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "sim/ports/disk.h"
#include "sim/ports/disk_tree.h"

namespace hansa::sim {

// Simulates a crash or a failed sync: persists each dirty page completely, partly or not at all, and marks the file
// clean.
void write_back_in_part(SimInode& file, SimRandom& random);
// Simulates a successful sync.
void write_back(SimInode& file);

class SimFile final : public io::File {
 public:
  // The disk must outlive its files.
  SimFile(SimDisk& disk, std::shared_ptr<SimInode> inode, std::string path, bool writable)
      : disk_(disk),
        inode_(std::move(inode)),
        path_(std::move(path)),
        writable_(writable),
        incarnation_(disk.incarnation_) {}

  Result<std::size_t> read(std::uint64_t offset, Bytes out) override;
  Result<void> write(std::uint64_t offset, ConstBytes data) override;
  Result<void> sync() override;
  void start_writeback(std::uint64_t, std::uint64_t) override {}  // Only a hint.
  Result<void> truncate(std::uint64_t length) override;
  Result<std::uint64_t> size() override;
  Result<std::uint64_t> links() override;
  int descriptor() const override { return -1; }

 private:
  Result<void> check_writable() const;
  // Returns the free space of the disk in bytes.
  std::uint64_t free_space() const;
  void set_length(std::uint64_t length);
  void put(std::uint64_t offset, ConstBytes data);

  SimDisk& disk_;
  const std::shared_ptr<SimInode> inode_;
  const std::string path_;
  const bool writable_;
  const std::uint64_t incarnation_;
};

class SimLock final : public io::DirectoryLock {
 public:
  SimLock(SimDisk& disk, std::shared_ptr<SimInode> directory, std::string path)
      : disk_(disk), directory_(std::move(directory)), path_(std::move(path)), incarnation_(disk.incarnation_) {}
  ~SimLock() override;
  bool in_place() const override;

 private:
  SimDisk& disk_;
  const std::shared_ptr<SimInode> directory_;
  const std::string path_;
  const std::uint64_t incarnation_;
};

}  // namespace hansa::sim
