#include "host/node/bucket/retrying_store.h"

#include "base/io/http_retry.h"

namespace hansa::node {
namespace {

constexpr io::RetryPolicy upload_pauses{.first_delay = std::chrono::milliseconds(500),
                                        .max_delay = std::chrono::seconds(2)};

}  // namespace

// Broken connections and timeouts are not signs of throttling. They are worth the wait only if much is at stake.
template <class T>
io::Task<Result<T>> RetryingStore::persist(Stake stake, std::function<io::Task<Result<T>>()> attempt) {
  io::MonotonicTime first_failure;
  for (int failures = 0;;) {
    Result<T> result = co_await attempt();
    if (result && failures > 0 && after_recovery_) co_await after_recovery_();
    if (result) co_return result;
    const ErrorCode code = result.error().code;
    const bool is_refusal = code == ErrorCode::unavailable || code == ErrorCode::too_many;
    if (!is_refusal && (stake == Stake::one_part || !io::is_transient(code))) co_return result;
    if (++failures == 1) first_failure = clock_.monotonic();
    if (clock_.monotonic() - first_failure >= upload_retry_timeout) co_return result;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::backoff_delay(upload_pauses, failures, random_)));
  }
}

io::Task<Result<void>> RetryingStore::put(std::string key, io::SharedBytes body, object_store::ObjectKind kind) {
  return persist<void>(Stake::one_part, [=, this] { return inner_.put(key, body, kind); });
}

io::Task<Result<object_store::MultipartUpload>> RetryingStore::begin_upload(std::string key) {
  return persist<MultipartUpload>(Stake::one_part, [=, this] { return inner_.begin_upload(key); });
}

io::Task<Result<object_store::UploadedPart>> RetryingStore::put_part(MultipartUpload upload, std::uint32_t number,
                                                                     io::SharedBytes body) {
  return persist<UploadedPart>(Stake::whole_upload, [=, this] { return inner_.put_part(upload, number, body); });
}

io::Task<Result<void>> RetryingStore::complete_upload(MultipartUpload upload, std::vector<UploadedPart> parts) {
  return persist<void>(Stake::whole_upload, [=, this] { return inner_.complete_upload(upload, parts); });
}

}  // namespace hansa::node
