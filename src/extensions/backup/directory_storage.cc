#include <algorithm>
#include <string_view>
#include <utility>

#include "base/io/wait.h"
#include "extensions/backup/storage.h"

namespace hansa::backup {
namespace {

constexpr std::string_view unfinished_suffix = ".part";
constexpr std::size_t unfinished_id_bytes = 8;

Result<void> unless_absent(Result<void> result) {
  if (!result && result.error().code == ErrorCode::not_found) return {};
  return result;
}

class DirectoryStorage final : public Storage {
 public:
  DirectoryStorage(io::Disk& disk, io::Random& random, std::string root)
      : disk_(disk), random_(random), root_(std::move(root)) {}

  std::string location(const std::string& key) const override {
    std::string path = root_ + "/" + key;
    if (path.size() > 1 && path.ends_with('/')) path.pop_back();
    return path;
  }

  io::Task<Result<void>> put(std::string key, io::ByteSource& content, std::uint64_t size) override {
    const std::string path = location(key);
    const std::string unfinished = path + "." + random_.hex(unfinished_id_bytes) + std::string(unfinished_suffix);
    const auto written = co_await write_file(unfinished, content, size);
    auto publish = [&] {
      auto renamed = written ? disk_.rename(unfinished, path) : written;
      if (!renamed) static_cast<void>(disk_.remove(unfinished).has_value());
      return renamed;
    };
    co_return co_await io::blocking(io::Pool::disk, std::move(publish));
  }

  io::Task<Result<Stream>> get(std::string key) override {
    auto open = [this, &key] { return disk_.open(location(key), io::OpenMode::read); };
    HANSA_CO_TRY(auto file, co_await io::blocking(io::Pool::disk, std::move(open)));
    co_return Stream(std::make_shared<FileStream>(std::move(file)));
  }

  io::Task<Result<std::uint64_t>> size(std::string key) override {
    auto stat = [this, &key] { return disk_.info(location(key)); };
    HANSA_CO_TRY(const auto info, co_await io::blocking(io::Pool::disk, std::move(stat)));
    co_return info.size;
  }

  io::Task<Result<void>> remove(std::string key) override {
    return io::blocking(io::Pool::disk, [this, path = location(key)] { return unless_absent(disk_.remove(path)); });
  }

  io::Task<Result<void>> list(std::string prefix, VisitKeys visit) override {
    const VisitDirectory finished = [&visit](std::string, std::vector<std::string> keys) {
      std::erase_if(keys, [](const std::string& key) { return key.ends_with(unfinished_suffix); });
      return visit(std::move(keys));
    };
    co_return co_await walk(std::move(prefix), finished);
  }

  io::Task<Result<void>> list_sizes(std::string prefix, VisitFile visit) override {
    VisitKeys examine = [this, &visit](std::vector<std::string> keys) -> io::Task<Result<void>> {
      std::vector<Result<io::FileInfo>> files;
      auto stat_all = [&] {
        for (const std::string& key : keys) files.push_back(disk_.info(location(key)));
      };
      co_await io::blocking(io::Pool::disk, std::move(stat_all));
      for (std::size_t i = 0; i < keys.size(); ++i) {
        if (files[i]) visit(keys[i], files[i]->size);
      }
      co_return co_await io::sleep_for(io::Duration::zero());  // Notices a cancellation.
    };
    co_return co_await list(std::move(prefix), std::move(examine));
  }

  io::Task<Result<bool>> is_empty() override {
    HANSA_CO_TRY(const auto entries, co_await entries_of(""));
    co_return std::ranges::all_of(entries, [](const io::DirectoryEntry& entry) {
      return entry.name == "lost+found" || entry.name.ends_with(unfinished_suffix);
    });
  }

  io::Task<Result<void>> flush(std::string prefix) override {
    const VisitDirectory sync = [this](std::string directory, std::vector<std::string>) {
      return io::blocking(io::Pool::sync,
                          [this, path = location(directory)] { return unless_absent(disk_.sync_directory(path)); });
    };
    co_return co_await walk(std::move(prefix), sync);
  }

  io::Task<Result<void>> remove_unfinished(std::string prefix) override {
    const VisitDirectory clean = [this](std::string, std::vector<std::string> keys) -> io::Task<Result<void>> {
      for (const std::string& key : keys) {
        if (key.ends_with(unfinished_suffix)) HANSA_CO_RETURN_IF_ERROR(co_await remove(key));
      }
      co_return {};
    };
    co_return co_await walk(std::move(prefix), clean);
  }

  io::Task<Result<bool>> is_public(std::string) override { co_return false; }

 private:
  using VisitDirectory = std::function<io::Task<Result<void>>(std::string prefix, std::vector<std::string> keys)>;

  io::Task<Result<void>> write_file(std::string path, io::ByteSource& content, std::uint64_t size) {
    auto create = [this, &path]() -> Result<std::unique_ptr<io::File>> {
      HANSA_RETURN_IF_ERROR(disk_.make_directories(path.substr(0, path.rfind('/'))));
      return disk_.open(path, io::OpenMode::create_new);
    };
    HANSA_CO_TRY(const auto file, co_await io::blocking(io::Pool::disk, std::move(create)));
    std::uint64_t end = 0;
    ConsumeChunk append = [&file, &end](std::string chunk) {
      const std::uint64_t offset = std::exchange(end, end + chunk.size());
      return io::blocking(io::Pool::disk,
                          [&file, offset, chunk = std::move(chunk)] { return file->write(offset, as_bytes(chunk)); });
    };
    HANSA_CO_RETURN_IF_ERROR(co_await for_each_chunk(content, size, std::move(append)));
    auto sync = [&file] { return file->sync(); };
    co_return co_await io::blocking(io::Pool::sync, std::move(sync));
  }

  // An absent directory has no entries.
  io::Task<Result<std::vector<io::DirectoryEntry>>> entries_of(std::string prefix) {
    auto read = [this, &prefix] { return disk_.list(location(prefix)); };
    auto entries = co_await io::blocking(io::Pool::disk, std::move(read));
    if (!entries && entries.error().code == ErrorCode::not_found) co_return std::vector<io::DirectoryEntry>();
    co_return entries;
  }

  io::Task<Result<void>> walk(std::string prefix, const VisitDirectory& visit) {
    HANSA_CO_TRY(const auto entries, co_await entries_of(prefix));
    std::vector<std::string> keys;
    for (const io::DirectoryEntry& entry : entries) {
      if (entry.directory) {
        HANSA_CO_RETURN_IF_ERROR(co_await walk(prefix + entry.name + "/", visit));
      } else {
        keys.push_back(prefix + entry.name);
      }
    }
    co_return co_await visit(std::move(prefix), std::move(keys));
  }

  io::Disk& disk_;
  io::Random& random_;
  const std::string root_;
};

}  // namespace

std::unique_ptr<Storage> make_directory_storage(io::Disk& disk, io::Random& random, std::string root) {
  return std::make_unique<DirectoryStorage>(disk, random, std::move(root));
}

}  // namespace hansa::backup
