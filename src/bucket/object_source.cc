#include "bucket/object_source.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace hansa::bucket {

Error damaged_object(const object_store::ObjectStore& store, const Object& object, const std::string& problem) {
  return make_error(ErrorCode::corrupt, Subject::blob,
                    "the object " + store.location(object.key) + " of blob " + object.digest.text() + " " + problem +
                        "; push the blob again to repair it");
}

ObjectSource::ObjectSource(object_store::ObjectStore& store, Object object, std::uint64_t offset, std::uint64_t end,
                           std::atomic<std::uint64_t>* counter)
    : store_(store), object_(std::move(object)), offset_(offset), end_(end), counter_(counter) {}

io::Task<Result<void>> ObjectSource::connect() {
  std::optional<object_store::ByteRange> range;
  if (offset_ > 0 || end_ < object_.size) {
    if (remaining() == 0) co_return {};
    range = {.offset = offset_, .length = remaining()};
  }
  auto body = co_await store_.get(object_.key, range);
  if (!body) {
    missing_ = body.error().code == ErrorCode::not_found;
    if (missing_) co_return damaged_object(store_, object_, "is missing");
    if (body.error().code == ErrorCode::range) co_return damaged_object(store_, object_, "is too short");
    co_return object_store::as_outage(std::move(body).error());
  }
  if (body->object_size != object_.size) {
    co_return damaged_object(store_, object_, fmt::format("has {} bytes, not {}", body->object_size, object_.size));
  }
  body_ = std::move(body->bytes);
  co_return {};
}

io::Task<Result<std::size_t>> ObjectSource::read(Bytes out) {
  if (remaining() == 0 || out.empty()) co_return std::size_t{0};
  out = out.first(std::min<std::uint64_t>(out.size(), remaining()));
  for (int resumes = 0;; ++resumes) {
    if (body_ == nullptr) HANSA_CO_RETURN_IF_ERROR(co_await connect());
    auto count = co_await body_->read(out);
    if (count && *count > 0) {
      offset_ += *count;
      if (counter_ != nullptr) *counter_ += *count;
      if (remaining() == 0) {
        // A connection can be reused only if its response was read to the end.
        std::byte extra{};
        [[maybe_unused]] const auto ended = co_await body_->read(Bytes(&extra, 1));
        body_.reset();
      }
      co_return count;
    }
    body_.reset();
    Error error = count ? make_error(ErrorCode::disconnected, "the transfer ended early") : std::move(count).error();
    if (error.code == ErrorCode::cancelled || resumes == max_fruitless_resumes) {
      co_return object_store::as_outage(
          std::move(error).with_context("failed to read " + store_.location(object_.key)));
    }
  }
}

io::Task<Result<void>> ObjectSource::read_exactly(Bytes out) {
  HANSA_ASSERT(out.size() <= remaining(), "the caller reads within the range");
  while (!out.empty()) {
    HANSA_CO_TRY(const std::size_t count, co_await read(out));
    out = out.subspan(count);
  }
  co_return {};
}

}  // namespace hansa::bucket
