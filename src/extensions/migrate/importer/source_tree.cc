#include "extensions/migrate/importer/source_tree.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "base/io/wait.h"
#include "extensions/migrate/importer/source_files.h"

namespace hansa::importer {
namespace {

class DirectoryTree final : public SourceTree {
 public:
  DirectoryTree(std::string root, bool copy) : root_(std::move(root) + "/"), copy_(copy) {}

  std::string location(const std::string& path) const override { return root_ + path; }
  io::Task<Result<void>> list(std::string directory, Visit visit) override {
    co_return co_await io::blocking(io::Pool::disk, [&] { return walk(location(directory), visit); });
  }
  io::Task<Result<std::string>> read(std::string path, std::size_t limit) override {
    return read_source_file(location(path), limit);
  }
  io::Task<Result<void>> import_blob(registry::Registry& registry, oci::RepositoryName repository, oci::Digest digest,
                                     std::string path) override {
    return import_source_file(registry, std::move(repository), digest, location(path),
                              copy_ ? Transfer::copy : Transfer::link);
  }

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
             .modified = entry->last_write_time(ignored).time_since_epoch().count(),
             .regular = type == file_type::regular});
    }
    if (error) return errno_error(error.value(), last);
    return {};
  }

  const std::string root_;
  const bool copy_;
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
  io::Task<Result<void>> import_blob(registry::Registry& registry, oci::RepositoryName repository, oci::Digest digest,
                                     std::string path) override {
    HANSA_CO_TRY(const auto object, co_await store_.get(path, std::nullopt));
    auth::Access importer({}, auth::allow_everything());
    auto pushed = co_await registry.push_blob(std::move(importer), std::move(repository), digest, *object.bytes);
    if (!pushed) co_return std::move(pushed).error().with_context("the blob " + location(path));
    co_return pushed;
  }

 private:
  object_store::ObjectStore& store_;
};

}  // namespace

std::unique_ptr<SourceTree> make_directory_tree(std::string root, bool copy) {
  return std::make_unique<DirectoryTree>(std::move(root), copy);
}

std::unique_ptr<SourceTree> make_bucket_tree(object_store::ObjectStore& store) {
  return std::make_unique<BucketTree>(store);
}

}  // namespace hansa::importer
