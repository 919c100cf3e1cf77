// The file system interface. Paths are absolute. All calls block, so make them on a blocking pool or during startup,
// never on an event loop.
//
// Durability: File::sync() makes a file's contents and length durable. Creating, renaming, linking or removing a file
// is durable only after sync_directory() on its directory. After sync() fails, the contents are unknown even if a later
// sync() succeeds, so the caller must abandon the file (P1).
//
// Errors: out_of_space for ENOSPC, not_found for a missing file, exists for an existing one. See errno_error() for the
// rest.
//
// Thread safety: all methods may be called from any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace hansa::io {

enum class OpenMode : std::uint8_t {
  read,            // Opens an existing file for reading.
  write,           // Opens an existing file for reading and writing.
  create,          // Like write, but creates the file if it is missing.
  create_new,      // Like create, but fails with ErrorCode::exists if the file exists.
  create_private,  // Like create, but restricts the file to its owner. Used for keys and secrets.
};

// An open file with positional reads and writes. Several threads may use it concurrently.
class File {
 public:
  virtual ~File() = default;  // Closes the file without syncing it.
  // Returns the number of bytes read, which is less than out.size() only at the end of the file.
  virtual Result<std::size_t> read(std::uint64_t offset, Bytes out) = 0;
  // Writes all of `data`. After an error the contents of the range are undefined.
  virtual Result<void> write(std::uint64_t offset, ConstBytes data) = 0;
  virtual Result<void> sync() = 0;
  // Starts asynchronous write-back of a range to shorten a later sync(). This is only a hint.
  virtual void start_writeback(std::uint64_t offset, std::uint64_t length) = 0;
  // Makes the next read of synced data come from the device. This is only a hint.
  virtual void drop_cache() {}
  virtual Result<void> truncate(std::uint64_t length) = 0;
  virtual Result<std::uint64_t> size() = 0;
  // Returns the number of hard links, which is 0 if the file has been removed.
  virtual Result<std::uint64_t> links() = 0;
  // Returns the descriptor for sendfile, or -1 in the simulator. This object keeps ownership.
  virtual int descriptor() const = 0;
};

struct FileInfo {
  bool directory = false;
  std::uint64_t size = 0;
  std::uint64_t links = 1;
};

struct DirectoryEntry {
  std::string name;
  bool directory = false;
};

struct DiskSpace {
  std::uint64_t total = 0;      // Bytes.
  std::uint64_t available = 0;  // Bytes that this process can still write.
};

// An exclusive lock on a directory, released on destruction. It excludes other processes and other callers in this
// process.
class DirectoryLock {
 public:
  virtual ~DirectoryLock() = default;
  // Returns false if the path no longer leads to the locked directory, because it was moved or another disk was mounted
  // over it. Returns true if that cannot be determined. Thread-safe.
  virtual bool in_place() const { return true; }
};

class Disk {
 public:
  virtual ~Disk() = default;
  virtual Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) = 0;
  // Renames a file, atomically replacing `to` if it exists.
  virtual Result<void> rename(const std::string& from, const std::string& to) = 0;
  // Creates a hard link. Fails with ErrorCode::exists if `to` exists.
  virtual Result<void> link(const std::string& from, const std::string& to) = 0;
  // Removes a file or an empty directory.
  virtual Result<void> remove(const std::string& path) = 0;
  // Creates a directory and any missing parents, and syncs the parent of each. Succeeds if the directory exists.
  virtual Result<void> make_directories(const std::string& path) = 0;
  virtual Result<void> sync_directory(const std::string& path) = 0;
  // Returns the entries sorted by name, without "." and "..".
  virtual Result<std::vector<DirectoryEntry>> list(const std::string& path) = 0;
  virtual Result<FileInfo> info(const std::string& path) = 0;
  virtual Result<DiskSpace> space(const std::string& path) = 0;
  // Locks `directory`/.lock. If it is already locked, fails with ErrorCode::conflict and names the owning process.
  virtual Result<std::unique_ptr<DirectoryLock>> lock(const std::string& directory) = 0;
};

}  // namespace hansa::io
