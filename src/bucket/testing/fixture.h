// Test fixture: a Storage on a MemoryStore and a simulated disk.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "bucket/storage.h"
#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "sim/ports/world.h"
#include "store/object_store/testing/memory_store.h"

namespace hansa::bucket::testing {

// Returns bytes that differ from chunk to chunk and from seed to seed.
inline std::string content(std::size_t size, std::uint64_t seed = 1) {
  std::string text(size, 'x');
  for (std::size_t at = 0; at + sizeof seed <= size; at += 509) {
    seed = seed * 6364136223846793005U + 1442695040888963407U;
    std::memcpy(text.data() + at, &seed, sizeof seed);
  }
  return text;
}

inline oci::Digest digest_of(const std::string& text, oci::Algorithm algorithm = oci::Algorithm::sha256) {
  return oci::Digest::compute(algorithm, as_bytes(text));
}

// Delivers at most 100,000 bytes per millisecond, and breaks after `limit` bytes.
class SlowSource final : public io::ByteSource {
 public:
  explicit SlowSource(std::shared_ptr<io::ByteSource> inner, std::uint64_t limit = to_end)
      : inner_(std::move(inner)), limit_(limit) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(std::chrono::milliseconds(1)));
    if (limit_ == 0) co_return make_error(ErrorCode::disconnected, "the connection broke");
    auto count = co_await inner_->read(out.first(std::min<std::uint64_t>({out.size(), limit_, 100'000})));
    limit_ -= count.value_or(0);
    co_return count;
  }

 private:
  std::shared_ptr<io::ByteSource> inner_;
  std::uint64_t limit_;
};

struct Pulled {
  std::string bytes;
  std::optional<ErrorCode> error;
};

class Fixture : public ::testing::Test {
 protected:
  Fixture() { restart(); }
  ~Fixture() override { stop(); }

  template <class T>
  T run(io::Task<T> task) {
    return sim::run(world, executor, std::move(task));
  }
  void stop() {
    if (scope) run(scope->close());
    scope.reset();
    storage.reset();
  }
  // Also applies changes to `options`.
  void restart() {
    stop();
    scope.emplace(executor);
    storage.emplace(ports_of(disk), options);
    run(storage->start(*scope));
  }
  StoragePorts ports_of(io::Disk& own_disk, Peers peers = {}) {
    return {.disk = own_disk,
            .clock = clock,
            .random = random,
            .log = log,
            .stores = {{"default", &store}},
            .current_tick = [] { return std::uint64_t{7}; },
            .on_damage = [this](Object object) { return on_damage(std::move(object)); },
            .peers = std::move(peers)};
  }
  io::Task<Result<std::optional<Object>>> on_damage(Object object) {
    reported.push_back(object.key);
    co_return replacement;
  }

  // Makes the next `count` requests of this kind fail, before or after their effect.
  static object_store::MemoryStore::Hook failing(std::string operation, int count = 1'000'000) {
    return [operation, left = std::make_shared<int>(count)](std::string actual, std::string) {
      return outcome(actual == operation && (*left)-- > 0);
    };
  }
  static io::Task<Result<void>> outcome(bool fails) {
    if (fails) co_return make_error(ErrorCode::denied, "the bucket refuses");
    co_return {};
  }

  std::shared_ptr<Upload> begin() { return storage->begin_upload("default", oci::Algorithm::sha256).value(); }
  static io::Task<Result<void>> append(std::shared_ptr<Upload> upload, std::string text,
                                       std::optional<oci::Digest> final_digest = std::nullopt,
                                       std::uint64_t limit = to_end) {
    SlowSource body(std::make_shared<io::BufferedSource>(std::move(text)), limit);
    co_return co_await upload->append(body, final_digest);
  }
  io::Task<Result<Object>> push(std::string text) { return push_to(*storage, std::move(text)); }
  static io::Task<Result<Object>> push_to(Storage& node, std::string text) {
    const auto upload = node.begin_upload("default", oci::Algorithm::sha256).value();
    const oci::Digest digest = digest_of(text);
    HANSA_CO_RETURN_IF_ERROR(co_await append(upload, std::move(text), digest));
    co_return co_await upload->finish(digest);
  }
  // Stores a blob through a node that has no cache.
  Object push_elsewhere(const std::string& text) {
    Storage other(ports_of(disk), {.cluster_id = "c1", .directory = "/other", .cache = {.max_bytes = 0}});
    run(other.start(*scope));
    Object object = run(push_to(other, text)).value();
    store.requests.clear();
    return object;
  }
  void flip(const std::string& key, std::size_t offset) {
    std::string bytes = *store.objects.at(key);
    bytes[offset] ^= 1;
    store.objects[key] = io::share_bytes(std::move(bytes));
  }
  bool holds(const Result<Object>& object, const std::string& text) const {
    return object && store.objects.contains(object->key) && *store.objects.at(object->key) == text;
  }

  io::Task<void> pull_into(Pulled* pulled, Object object, std::uint64_t offset, std::uint64_t length) {
    return pull_from(*storage, pulled, std::move(object), offset, length);
  }
  static io::Task<void> pull_from(Storage& node, Pulled* pulled, Object object, std::uint64_t offset,
                                  std::uint64_t length) {
    auto reader = co_await node.open(object, offset, length);
    if (!reader) pulled->error = reader.error().code;
    length = std::min(length, object.size - offset);
    std::vector<std::byte> buffer(90'000);
    while (!pulled->error && pulled->bytes.size() < length) {
      const Bytes out = Bytes(buffer).first(std::min<std::uint64_t>(buffer.size(), length - pulled->bytes.size()));
      const auto count = co_await (*reader)->read(offset + pulled->bytes.size(), out);
      if (!count) pulled->error = count.error().code;
      pulled->bytes += as_text(out.first(count.value_or(0)));
    }
  }
  Pulled pull(const Object& object, std::uint64_t offset = 0, std::uint64_t length = to_end) {
    Pulled pulled;
    run(pull_into(&pulled, object, offset, length));
    return pulled;
  }

  sim::World world{{.seed = 3}};
  sim::SimExecutor executor{world, "node"};
  sim::SimClock clock{world, "node"};
  sim::SimDisk disk{world, "node"};
  sim::SimRandom random{3};
  NullLogger log;
  object_store::MemoryStore store;
  StorageOptions options{.cluster_id = "c1", .directory = "/cache", .upload = {.part_size = 256 * KiB}};
  std::optional<io::TaskScope> scope;
  std::optional<Storage> storage;
  std::vector<std::string> reported;  // The keys passed to on_damage.
  std::optional<Object> replacement;  // What on_damage returns.
};

}  // namespace hansa::bucket::testing
