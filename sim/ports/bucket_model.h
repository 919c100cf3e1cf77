// BucketModel is a strongly consistent object store behind an unreliable network. Each process reaches it through its
// own BucketClient, which is an ObjectStore. The model also serves as a DynamoDB table under a commit log, because both
// offer the same create-only write.
//
//   BucketModel bucket(executor, world.random_seed("bucket"));
//   BucketClient client(bucket, "node-1");
//   bucket.set_faults({.late_per_mille = 20});
//
// A request takes effect at one instant. Unless a fault intervenes, that is between the call and its return. A request
// that has been sent takes effect even if its caller is cancelled or its client is destroyed.
//
// Thread safety: use the model and its clients on one thread. The executor and the model must outlive the clients.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/io/executor.h"
#include "sim/ports/random.h"
#include "store/object_store/object_store.h"

namespace hansa::sim {

// The rates apply to each request.
struct BucketFaults {
  io::Duration max_latency = std::chrono::milliseconds(8);  // In each direction.
  std::uint64_t throttled_per_mille = 0;                    // The request is refused and has no effect.
  std::uint64_t lost_answer_per_mille = 0;                  // The request takes effect, but the caller gets a timeout.
  std::uint64_t slow_per_mille = 0;                         // The request or its answer is delayed by up to max_delay.
  std::uint64_t slow_create_per_mille = 0;                  // The same for a create, in addition.
  std::uint64_t late_per_mille = 0;  // The caller of a write gets a timeout. The write follows within max_delay.
  // A write succeeds and is applied again within max_delay, like the first attempt of a request that was retried.
  std::uint64_t repeated_per_mille = 0;
  std::uint64_t false_conflict_per_mille = 0;  // create() reports a concurrent write and has no effect, like S3's 409.
  std::uint64_t broken_body_per_mille = 0;     // A download ends early.
  io::Duration max_delay = std::chrono::seconds(10);
};

// Returns a random mix of faults.
BucketFaults draw_bucket_faults(SimRandom& random);

class BucketModel {
 public:
  struct Upload {
    std::string key;
    std::map<std::uint32_t, io::SharedBytes> parts;
  };

  BucketModel(io::Executor& executor, std::uint64_t seed) : executor_(executor), random_(seed) {}

  void set_faults(BucketFaults faults) { faults_ = faults; }
  void set_available(bool available) { available_ = available; }
  // Makes all further requests of the clients with this name fail without effect.
  void cut(std::string client) { cut_.insert(std::move(client)); }
  // Ends outages and cuts.
  void heal() {
    available_ = true;
    cut_.clear();
  }

  // Removes an object as an operator's mistake would, and returns whether it existed. It counts as no deletion.
  bool lose(const std::string& key) { return objects_.erase(key) > 0; }

  const std::map<std::string, io::SharedBytes>& objects() const { return objects_; }
  const std::map<std::string, Upload>& uploads() const { return uploads_; }  // By id.
  // Returns how many objects have been deleted so far.
  std::uint64_t deletions() const { return deletions_; }
  // Returns true if the object was among the first `count` deletions.
  bool was_deleted(const std::string& key, std::uint64_t count) const;
  // Returns how many creates a client has sent while it still waited for another of the same key.
  std::uint64_t repeated_creates() const { return repeated_creates_; }
  // Returns how many of those, or of their first copies, have taken effect after the key was deleted.
  std::uint64_t late_creates() const { return late_creates_; }

 private:
  friend class BucketClient;
  bool draw(std::uint64_t per_mille) { return per_mille != 0 && random_.below(1000) < per_mille; }
  io::Duration draw_time(io::Duration most);
  io::Duration draw_latency(bool of_create);

  io::Executor& executor_;
  SimRandom random_;
  BucketFaults faults_;
  bool available_ = true;
  std::set<std::string> cut_;
  std::map<std::string, io::SharedBytes> objects_;
  std::map<std::string, Upload> uploads_;
  std::map<std::string, std::uint64_t> deleted_;  // For each key, the value of deletions_ before its first deletion.
  std::uint64_t deletions_ = 0;
  std::set<std::string> repeated_keys_;
  std::uint64_t repeated_creates_ = 0;
  std::uint64_t late_creates_ = 0;
  std::uint64_t last_upload_ = 0;
};

class BucketClient final : public object_store::ObjectStore {
 public:
  using ObjectInfo = object_store::ObjectInfo;
  using MultipartUpload = object_store::MultipartUpload;
  using UploadedPart = object_store::UploadedPart;

  BucketClient(BucketModel& bucket, std::string name) : bucket_(bucket), name_(std::move(name)) {}

  // Makes all further requests fail without effect, because the process has been killed.
  void disconnect() { disconnected_ = true; }

  std::string location(const std::string& key) const override { return "model://bucket/" + key; }
  io::Task<Result<void>> put(std::string key, io::SharedBytes body, object_store::ObjectKind kind) override;
  io::Task<Result<void>> create(std::string key, io::SharedBytes body) override;
  io::Task<Result<object_store::ObjectBody>> get(std::string key,
                                                 std::optional<object_store::ByteRange> range) override;
  io::Task<Result<ObjectInfo>> head(std::string key) override;
  io::Task<Result<void>> remove(std::string key) override;
  io::Task<Result<object_store::Page<ObjectInfo>>> list(std::string prefix, std::string token) override;
  io::Task<Result<MultipartUpload>> begin_upload(std::string key) override;
  io::Task<Result<UploadedPart>> put_part(MultipartUpload upload, std::uint32_t number, io::SharedBytes body) override;
  io::Task<Result<void>> complete_upload(MultipartUpload upload, std::vector<UploadedPart> parts) override;
  io::Task<Result<void>> abort_upload(MultipartUpload upload) override;
  io::Task<Result<object_store::Page<MultipartUpload>>> list_uploads(std::string prefix, std::string token) override;
  io::Task<Result<std::string>> presign_get(std::string key, io::Duration lifetime) override;
  io::Task<Result<bool>> is_public(std::string key) override;

 private:
  enum class Kind : std::uint8_t { read, write, single_write };  // The drivers retry all but a single_write.
  // `effect` must not refer to this client, which it may outlive.
  template <class T>
  io::Task<Result<T>> request(Kind kind, std::function<Result<T>(BucketModel&)> effect);

  BucketModel& bucket_;
  const std::string name_;
  std::multiset<std::string> creating_;  // The keys of the creates for which a caller waits.
  bool disconnected_ = false;
};

}  // namespace hansa::sim
