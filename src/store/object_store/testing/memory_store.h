// An ObjectStore in memory, for tests of the code above the drivers. It passes the contract suite.
//
// Thread safety: use it on one executor.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "store/object_store/object_store.h"
#include "store/object_store/refusals.h"

namespace hansa::object_store {

class MemoryStore final : public ObjectStore {
 public:
  // Runs before and after the effect of each request. An error from `before` prevents the effect, and an error from
  // `after` replaces the response. `operation` is the name of the method.
  using Hook = std::function<io::Task<Result<void>>(std::string operation, std::string key)>;
  Hook before;
  Hook after;
  // If set, replaces the body of each get(), so that a transfer can break or stall.
  std::function<std::shared_ptr<io::ByteSource>(std::shared_ptr<io::ByteSource>)> wrap_body;

  std::map<std::string, io::SharedBytes> objects;
  std::map<std::string, std::size_t> requests;  // Counts by operation.
  std::size_t page_size = 3;
  bool public_read = false;
  bool versioning = false;
  bool ignores_conditions = false;  // create() replaces an existing object.
  bool denies_versions = false;     // get_unversioned() lacks its permission.
  bool equal_parts = false;         // All parts but the last must have one size.

  std::size_t open_uploads() const { return uploads_.size(); }
  std::string location(const std::string& key) const override { return "memory://bucket/" + key; }

  io::Task<Result<void>> put(std::string key, io::SharedBytes body, ObjectKind) override {
    return run<void>("put", key, [this, key, body]() -> Result<void> {
      store(key, body);
      return {};
    });
  }
  io::Task<Result<void>> create(std::string key, io::SharedBytes body) override {
    HANSA_CO_RETURN_IF_ERROR(co_await create_versioned(std::move(key), std::move(body)));
    co_return {};
  }
  io::Task<Result<bool>> create_versioned(std::string key, io::SharedBytes body) override {
    return run<bool>("create", key, [this, key, body]() -> Result<bool> {
      if (objects.contains(key) && !ignores_conditions) return make_error(ErrorCode::exists, location(key) + " exists");
      store(key, body);
      return versioning;
    });
  }
  io::Task<Result<ObjectBody>> get_unversioned(std::string key) override {
    return run<ObjectBody>("get", key, [this, key]() -> Result<ObjectBody> {
      if (denies_versions) return make_error(ErrorCode::denied, "AccessDenied");
      if (!replaced_.contains(key)) return missing(key);
      const io::SharedBytes bytes = replaced_.at(key);
      return ObjectBody{.object_size = bytes->size(), .bytes = std::make_shared<io::BufferedSource>(bytes)};
    });
  }
  io::Task<Result<ObjectBody>> get(std::string key, std::optional<ByteRange> range) override {
    return run<ObjectBody>("get", key, [this, key, range]() -> Result<ObjectBody> {
      HANSA_TRY(const auto bytes, find(key));
      if (range && range->offset >= bytes->size()) return make_error(ErrorCode::range, "the range is out of bounds");
      auto part = range ? io::share_bytes(bytes->substr(range->offset, range->length)) : bytes;
      std::shared_ptr<io::ByteSource> body = std::make_shared<io::BufferedSource>(std::move(part));
      return ObjectBody{.object_size = bytes->size(),
                        .bytes = wrap_body ? wrap_body(std::move(body)) : body,
                        .versioned = versioned_.contains(key)};
    });
  }
  io::Task<Result<ObjectInfo>> head(std::string key) override {
    return run<ObjectInfo>("head", key, [this, key]() -> Result<ObjectInfo> {
      HANSA_TRY(const auto bytes, find(key));
      return info(key, *bytes);
    });
  }
  io::Task<Result<void>> remove(std::string key) override {
    return run<void>("remove", key, [this, key]() -> Result<void> {
      objects.erase(key);
      return {};
    });
  }
  io::Task<Result<Page<ObjectInfo>>> list(std::string prefix, std::string token) override {
    return run<Page<ObjectInfo>>("list", prefix, [this, prefix, token]() -> Result<Page<ObjectInfo>> {
      Page<ObjectInfo> page;
      auto next = token.empty() ? objects.lower_bound(prefix) : objects.upper_bound(token);
      for (; next != objects.end() && next->first.starts_with(prefix) && page.next.empty(); ++next) {
        page.items.push_back(info(next->first, *next->second));
        if (page.items.size() == page_size) page.next = next->first;
      }
      return page;
    });
  }

  io::Task<Result<MultipartUpload>> begin_upload(std::string key) override {
    return run<MultipartUpload>("begin_upload", key, [this, key]() -> Result<MultipartUpload> {
      const std::string id = std::to_string(++last_upload_);
      uploads_[id].key = key;
      return MultipartUpload{.key = key, .id = id};
    });
  }
  io::Task<Result<UploadedPart>> put_part(MultipartUpload upload, std::uint32_t number, io::SharedBytes body) override {
    return run<UploadedPart>("put_part", upload.key, [this, upload, number, body]() -> Result<UploadedPart> {
      if (!uploads_.contains(upload.id)) return missing(upload.key);
      uploads_[upload.id].parts[number] = body;
      return UploadedPart{.number = number, .tag = std::to_string(number)};
    });
  }
  io::Task<Result<void>> complete_upload(MultipartUpload upload, std::vector<UploadedPart> parts) override {
    return run<void>("complete_upload", upload.key, [this, upload, parts]() -> Result<void> {
      if (!uploads_.contains(upload.id)) return missing(upload.key);
      std::string bytes;
      const auto& stored = uploads_[upload.id].parts;
      for (const auto& part : parts) {
        if (equal_parts && stored.at(part.number)->size() > stored.at(1)->size()) return refusal("InvalidPart");
        bytes += *stored.at(part.number);
      }
      objects[upload.key] = io::share_bytes(std::move(bytes));
      uploads_.erase(upload.id);
      return {};
    });
  }
  io::Task<Result<void>> abort_upload(MultipartUpload upload) override {
    return run<void>("abort_upload", upload.key, [this, upload]() -> Result<void> {
      uploads_.erase(upload.id);
      return {};
    });
  }
  io::Task<Result<Page<MultipartUpload>>> list_uploads(std::string prefix, std::string) override {
    return run<Page<MultipartUpload>>("list_uploads", prefix, [this, prefix]() -> Result<Page<MultipartUpload>> {
      Page<MultipartUpload> page;
      for (const auto& [id, upload] : uploads_) {
        if (upload.key.starts_with(prefix)) page.items.push_back({.key = upload.key, .id = id});
      }
      return page;
    });
  }

  io::Task<Result<std::string>> presign_get(std::string key, io::Duration) override {
    co_return "https://bucket.example/" + key + "?signature=test";
  }
  io::Task<Result<bool>> is_public(std::string) override { co_return public_read; }

 private:
  struct Upload {
    std::string key;
    std::map<std::uint32_t, io::SharedBytes> parts;
  };

  template <class T>
  io::Task<Result<T>> run(std::string operation, std::string key, std::function<Result<T>()> effect) {
    ++requests[operation];
    co_await io::yield();
    if (const Hook hook = before) HANSA_CO_RETURN_IF_ERROR(co_await hook(operation, key));
    Result<T> result = effect();
    if (const Hook hook = after) HANSA_CO_RETURN_IF_ERROR(co_await hook(operation, key));
    co_return result;
  }
  void store(const std::string& key, io::SharedBytes body) {
    if (versioning && versioned_.insert(key).second && objects.contains(key)) replaced_[key] = objects.at(key);
    if (!versioning) versioned_.erase(key);
    objects[key] = std::move(body);
  }
  Error missing(const std::string& key) const {
    return make_error(ErrorCode::not_found, location(key) + " does not exist");
  }
  Result<io::SharedBytes> find(const std::string& key) const {
    const auto found = objects.find(key);
    if (found == objects.end()) return missing(key);
    return found->second;
  }
  static ObjectInfo info(const std::string& key, const std::string& bytes) {
    return {.key = key, .size = bytes.size(), .version = std::to_string(std::hash<std::string>()(bytes))};
  }

  std::set<std::string> versioned_;                  // The keys whose current object was stored with versioning.
  std::map<std::string, io::SharedBytes> replaced_;  // What they had before.
  std::map<std::string, Upload> uploads_;
  std::uint64_t last_upload_ = 0;
};

}  // namespace hansa::object_store
