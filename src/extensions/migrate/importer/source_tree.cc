#include "extensions/migrate/importer/source_tree.h"

#include <fcntl.h>
#include <fmt/core.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "base/io/wait.h"

namespace hansa::importer {
namespace {

class DirectoryTree final : public SourceTree {
 public:
  explicit DirectoryTree(std::string root) : root_(std::move(root) + "/") {}

  std::string location(const std::string& path) const override { return root_ + path; }
  io::Task<Result<void>> list(std::string directory, Visit visit) override {
    co_return co_await io::blocking(io::Pool::disk, [&] { return walk(location(directory), visit); });
  }
  io::Task<Result<SourceFile>> open(std::string path) override {
    return io::blocking(io::Pool::disk, [file = location(path)] { return open_source_file(file, O_RDONLY); });
  }
  std::string file_on_disk(const std::string& path) const override { return location(path); }

 private:
  Result<void> walk(const std::string& directory, const Visit& visit) const {
    using std::filesystem::file_type;
    std::error_code error;
    std::error_code ignored;
    std::filesystem::recursive_directory_iterator entry(directory, error);
    if (error == std::errc::no_such_file_or_directory) return {};
    std::string last = directory;
    for (; !error && entry != std::filesystem::end(entry); entry.increment(error)) {
      last = entry->path().string();
      const file_type type = entry->symlink_status(ignored).type();
      if (type == file_type::directory) continue;
      visit({.path = last.substr(root_.size()),
             .modified = modification_time(last),
             .regular = type == file_type::regular});
    }
    if (error) return errno_error(error.value(), last);
    return {};
  }

  const std::string root_;
};

// Sends its request at the first read.
class ObjectSource final : public io::ByteSource {
 public:
  ObjectSource(object_store::ObjectStore& store, std::string key, object_store::ByteRange range)
      : store_(store), key_(std::move(key)), range_(range) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (range_.length == 0) co_return std::size_t{0};
    if (!bytes_) {
      HANSA_CO_TRY(auto object, co_await store_.get(key_, range_));
      bytes_ = std::move(object.bytes);
    }
    co_return co_await bytes_->read(out);
  }

 private:
  object_store::ObjectStore& store_;
  const std::string key_;
  const object_store::ByteRange range_;
  std::shared_ptr<io::ByteSource> bytes_;
};

class BucketTree final : public SourceTree {
 public:
  explicit BucketTree(object_store::ObjectStore& store) : store_(store) {}

  std::string location(const std::string& path) const override { return store_.location(path); }
  io::Task<Result<void>> list(std::string directory, Visit visit) override {
    std::string token;
    do {
      HANSA_CO_TRY(auto page, co_await store_.list(directory, token));
      for (object_store::ObjectInfo& object : page.items) visit({.path = std::move(object.key)});
      token = std::move(page.next);
    } while (!token.empty());
    co_return {};
  }
  io::Task<Result<std::string>> read(std::string path, std::size_t limit) override {
    return object_store::read_object(store_, std::move(path), limit);
  }
  io::Task<Result<SourceFile>> open(std::string path) override {
    HANSA_CO_TRY(const auto object, co_await store_.head(path));
    const auto from = [this, path, size = object.size](std::uint64_t offset) {
      return std::make_shared<ObjectSource>(store_, path, object_store::ByteRange{offset, size - offset});
    };
    co_return SourceFile{object.size, from};
  }

 private:
  object_store::ObjectStore& store_;
};

}  // namespace

io::Task<Result<std::string>> SourceTree::read(std::string path, std::size_t limit) {
  HANSA_CO_TRY(const SourceFile file, co_await open(path));
  if (file.size <= limit) co_return co_await io::read_to_end(file.from(0), limit);
  co_return make_error(ErrorCode::too_large, Subject::file,
                       fmt::format("{}: larger than {} bytes", location(path), limit));
}

io::Task<bool> SourceTree::has(std::string path) {
  const auto file = co_await open(std::move(path));
  co_return file || file.error().code != ErrorCode::not_found;
}

std::int64_t modification_time(const std::string& path) {
  std::error_code error;
  const auto time = std::filesystem::last_write_time(path, error);
  return error ? 0 : std::chrono::nanoseconds(std::chrono::file_clock::to_sys(time).time_since_epoch()).count();
}

std::optional<oci::PushTime> as_push_time(std::int64_t modified) {
  if (modified <= 0) return std::nullopt;
  return oci::PushTime{io::milliseconds_in(std::chrono::nanoseconds(modified)), oci::PushTime::Basis::recorded};
}

std::unique_ptr<SourceTree> make_directory_tree(std::string root) {
  return std::make_unique<DirectoryTree>(std::move(root));
}

std::unique_ptr<SourceTree> make_bucket_tree(object_store::ObjectStore& store) {
  return std::make_unique<BucketTree>(store);
}

}  // namespace hansa::importer
