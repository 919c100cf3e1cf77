#include "registry/body_cache.h"

namespace hansa::registry {

std::size_t BodyCache::memory_usage(const std::string& body) {
  constexpr std::size_t entry_overhead = 256;  // The list node, the index entry and the digest.
  return body.capacity() + entry_overhead;
}

std::shared_ptr<const std::string> BodyCache::find(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  const auto known = index_.find(digest);
  if (known == index_.end()) return nullptr;
  newest_first_.splice(newest_first_.begin(), newest_first_, known->second);
  return known->second->body;
}

void BodyCache::insert(const oci::Digest& digest, std::shared_ptr<const std::string> body) {
  const MutexLock guard(mutex_);
  if (index_.contains(digest) || memory_usage(*body) > max_bytes_) return;
  bytes_ += memory_usage(*body);
  newest_first_.push_front({.digest = digest, .body = std::move(body)});
  index_.emplace(digest, newest_first_.begin());
  while (bytes_ > max_bytes_) {
    const Entry& oldest = newest_first_.back();
    bytes_ -= memory_usage(*oldest.body);
    index_.erase(oldest.digest);
    newest_first_.pop_back();
  }
}

bool BodyCache::Accounting::take(const std::string& client, std::size_t size, std::size_t limit) {
  const MutexLock guard(mutex);
  if (bytes + size > limit || !per_client.take(client, size)) return false;
  bytes += size;
  return true;
}

void BodyCache::Accounting::give_back(const std::string& client, std::size_t size) {
  const MutexLock guard(mutex);
  bytes -= size;
  per_client.release(client, size);
}

Result<std::shared_ptr<std::string>> BodyCache::allocate(std::size_t size, std::string client) {
  class ChargedBody {
   public:
    ChargedBody(std::shared_ptr<Accounting> accounting, std::string client, std::size_t bytes)
        : text(bytes, '\0'), accounting_(std::move(accounting)), client_(std::move(client)), bytes_(bytes) {}
    ~ChargedBody() { accounting_->give_back(client_, bytes_); }
    ChargedBody(const ChargedBody&) = delete;
    ChargedBody& operator=(const ChargedBody&) = delete;
    std::string text;

   private:
    std::shared_ptr<Accounting> accounting_;
    std::string client_;
    std::size_t bytes_;
  };
  if (size <= small_body) client.clear();  // Small bodies are exempt from the per-client quota.
  const std::size_t limit = max_bytes_ + (size <= small_body ? 2 : 1) * max_bytes_in_use;
  if (!accounting_->take(client, size, limit)) {
    return make_error(ErrorCode::too_many, Subject::request,
                      "too much memory is in use for manifests that are being sent; try again in a moment");
  }
  auto charged = std::make_shared<ChargedBody>(accounting_, std::move(client), size);
  return std::shared_ptr<std::string>(charged, &charged->text);
}

}  // namespace hansa::registry
