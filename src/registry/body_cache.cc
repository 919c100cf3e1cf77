#include "registry/body_cache.h"

namespace hansa::registry {

std::size_t BodyCache::weight_of(const std::string& body) {
  constexpr std::size_t of_an_entry = 256;  // list, index and digest
  return body.capacity() + of_an_entry;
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
  if (index_.contains(digest) || weight_of(*body) > max_bytes_) return;
  bytes_ += weight_of(*body);
  newest_first_.push_front({.digest = digest, .body = std::move(body)});
  index_.emplace(digest, newest_first_.begin());
  while (bytes_ > max_bytes_) {
    const Entry& oldest = newest_first_.back();
    bytes_ -= weight_of(*oldest.body);
    index_.erase(oldest.digest);
    newest_first_.pop_back();
  }
}

bool BodyCache::Loans::take(const std::string& client, std::size_t size, std::size_t most) {
  const MutexLock guard(mutex);
  if (bytes + size > most || !of_clients.take(client, size)) return false;
  bytes += size;
  return true;
}

void BodyCache::Loans::give_back(const std::string& client, std::size_t size) {
  const MutexLock guard(mutex);
  bytes -= size;
  of_clients.give_back(client, size);
}

Result<std::shared_ptr<std::string>> BodyCache::make(std::size_t size, std::string client) {
  class Lent {
   public:
    Lent(std::shared_ptr<Loans> loans, std::string client, std::size_t bytes)
        : text(bytes, '\0'), loans_(std::move(loans)), client_(std::move(client)), bytes_(bytes) {}
    ~Lent() { loans_->give_back(client_, bytes_); }
    Lent(const Lent&) = delete;
    Lent& operator=(const Lent&) = delete;
    std::string text;

   private:
    std::shared_ptr<Loans> loans_;
    std::string client_;
    std::size_t bytes_;
  };
  if (size <= small_body) client.clear();  // these have room of their own
  const std::size_t most = max_bytes_ + (size <= small_body ? 2 : 1) * max_lent_bodies;
  if (!loans_->take(client, size, most)) {
    return make_error(ErrorCode::too_many, Subject::request,
                      "the manifests that are being sent take as much memory as they may; try again in a moment");
  }
  auto lent = std::make_shared<Lent>(loans_, std::move(client), size);
  return std::shared_ptr<std::string>(lent, &lent->text);
}

}  // namespace hansa::registry
