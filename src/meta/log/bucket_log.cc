#include "meta/log/bucket_log.h"

namespace hansa::meta::log {

io::Task<Result<std::optional<std::string>>> BucketLog::get(ItemName name) {
  auto bytes = co_await object_store::read_object(bucket_, key(name), max_item_bytes);
  if (bytes) co_return std::optional(*std::move(bytes));
  if (bytes.error().code == ErrorCode::not_found) co_return std::optional<std::string>();
  co_return std::move(bytes).error();
}

}  // namespace hansa::meta::log
