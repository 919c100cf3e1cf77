// RetryingStore passes every call on to another ObjectStore, and repeats the steps of an upload for longer than the
// drivers do, so that an upload outlasts a period of throttling. An upload has few parts in flight, so it stops reading
// from its client meanwhile.
//
// Thread safety: as for ObjectStore.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/io/random.h"
#include "store/object_store/object_store.h"

namespace hansa::node {

// No attempt begins later than this after the first has failed. Proxies commonly give up on a request after 60 s.
inline constexpr io::Duration upload_retry_timeout = std::chrono::seconds(40);

class RetryingStore final : public object_store::ObjectStore {
 public:
  using MultipartUpload = object_store::MultipartUpload;
  using ObjectInfo = object_store::ObjectInfo;
  using UploadedPart = object_store::UploadedPart;

  // All references must outlive this object. A step that has succeeded after a failure awaits `after_recovery`.
  RetryingStore(ObjectStore& inner, io::Clock& clock, io::Random& random,
                std::function<io::Task<void>()> after_recovery)
      : inner_(inner), clock_(clock), random_(random), after_recovery_(std::move(after_recovery)) {}

  io::Task<Result<void>> put(std::string key, io::SharedBytes body, object_store::ObjectKind kind) override;
  io::Task<Result<MultipartUpload>> begin_upload(std::string key) override;
  io::Task<Result<UploadedPart>> put_part(MultipartUpload upload, std::uint32_t number, io::SharedBytes body) override;
  io::Task<Result<void>> complete_upload(MultipartUpload upload, std::vector<UploadedPart> parts) override;

  std::string location(const std::string& key) const override { return inner_.location(key); }
  io::Task<Result<void>> create(std::string key, io::SharedBytes body) override {
    return inner_.create(std::move(key), std::move(body));
  }
  io::Task<Result<object_store::ObjectBody>> get(std::string key,
                                                 std::optional<object_store::ByteRange> range) override {
    return inner_.get(std::move(key), range);
  }
  io::Task<Result<ObjectInfo>> head(std::string key) override { return inner_.head(std::move(key)); }
  io::Task<Result<void>> remove(std::string key) override { return inner_.remove(std::move(key)); }
  io::Task<Result<object_store::Page<ObjectInfo>>> list(std::string prefix, std::string token) override {
    return inner_.list(std::move(prefix), std::move(token));
  }
  io::Task<Result<void>> abort_upload(MultipartUpload upload) override {
    return inner_.abort_upload(std::move(upload));
  }
  io::Task<Result<object_store::Page<MultipartUpload>>> list_uploads(std::string prefix, std::string token) override {
    return inner_.list_uploads(std::move(prefix), std::move(token));
  }
  io::Task<Result<std::string>> presign_get(std::string key, io::Duration lifetime) override {
    return inner_.presign_get(std::move(key), lifetime);
  }
  io::Task<Result<bool>> is_public(std::string key) override { return inner_.is_public(std::move(key)); }

 private:
  // What the client must send again if the step fails.
  enum class Stake : std::uint8_t { one_part, whole_upload };
  template <class T>
  io::Task<Result<T>> persist(Stake stake, std::function<io::Task<Result<T>>()> attempt);

  ObjectStore& inner_;
  io::Clock& clock_;
  io::Random& random_;
  const std::function<io::Task<void>()> after_recovery_;
};

}  // namespace hansa::node
