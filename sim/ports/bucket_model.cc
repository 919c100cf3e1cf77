#include "sim/ports/bucket_model.h"

#include <algorithm>
#include <memory>

#include "base/io/wait.h"

namespace hansa::sim {
namespace {

constexpr std::size_t listed_per_page = 20;

Error no_such_key(const std::string& key) {
  return make_error(ErrorCode::not_found, "model://bucket/" + key + " does not exist");
}

object_store::ObjectInfo object_info(const std::string& key, const std::string& bytes) {
  return {.key = key, .size = bytes.size(), .version = std::to_string(derive_seed(0, bytes))};
}

// Delivers its bytes and then fails.
class BrokenDownload final : public io::ByteSource {
 public:
  explicit BrokenDownload(std::string bytes) : bytes_(std::move(bytes)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_TRY(const std::size_t count, co_await bytes_.read(out));
    if (count == 0) co_return make_error(ErrorCode::disconnected, "the bucket closed the connection");
    co_return count;
  }

 private:
  io::BufferedSource bytes_;
};

}  // namespace

BucketFaults draw_bucket_faults(SimRandom& random) {
  const auto rate = [&random](std::uint64_t most) { return random.one_in(3) ? random.below(most) : 0; };
  BucketFaults faults;
  if (random.one_in(4)) faults.max_latency = std::chrono::milliseconds(random.between(10, 80));
  faults.throttled_per_mille = rate(80);
  faults.lost_answer_per_mille = rate(80);
  faults.slow_per_mille = rate(15);
  faults.slow_create_per_mille = rate(100);
  faults.late_per_mille = rate(120);
  faults.repeated_per_mille = rate(100);
  faults.false_conflict_per_mille = rate(100);
  faults.broken_body_per_mille = rate(60);
  faults.max_delay = std::chrono::milliseconds(random.one_in(2) ? 1000 : 10'000);
  return faults;
}

bool BucketModel::was_deleted(const std::string& key, std::uint64_t count) const {
  const auto entry = deleted_.find(key);
  return entry != deleted_.end() && entry->second < count;
}

io::Duration BucketModel::draw_time(io::Duration most) {
  return io::Duration(random_.below(static_cast<std::uint64_t>(most.count()) + 1));
}

io::Duration BucketModel::draw_latency(bool of_create) {
  const bool is_slow = draw(faults_.slow_per_mille) || (of_create && draw(faults_.slow_create_per_mille));
  return draw_time(is_slow ? faults_.max_delay : faults_.max_latency);
}

template <class T>
io::Task<Result<T>> BucketClient::request(Kind kind, std::function<Result<T>(BucketModel&)> effect) {
  using Done = io::Completion<Result<T>>;
  BucketModel& bucket = bucket_;
  const BucketFaults faults = bucket.faults_;
  const bool is_create = kind == Kind::single_write;
  const auto answer = [&bucket, is_create](const Done& done, Result<T> result) {
    bucket.executor_.start_timer(bucket.draw_latency(is_create), [done, result] { done.complete(result); });
  };
  const auto apply_later = [&] {
    bucket.executor_.start_timer(bucket.draw_time(faults.max_delay), [&bucket, effect] { (void)effect(bucket); });
  };
  const Error timeout = make_error(ErrorCode::timeout, "the bucket did not respond in time");
  io::TaskContext& context = co_await io::current_context();
  if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled before a request to the bucket");
  auto wait = io::wait_for<Result<T>>([&](Done done) -> io::Work {
    if (disconnected_ || !bucket.available_ || bucket.cut_.contains(name_)) {
      answer(done, make_error(ErrorCode::unavailable, "the bucket cannot be reached"));
    } else if (bucket.draw(faults.throttled_per_mille)) {
      answer(done, make_error(ErrorCode::unavailable, "the bucket answered 503 SlowDown"));
    } else if (is_create && bucket.draw(faults.false_conflict_per_mille)) {
      answer(done, make_error(ErrorCode::exists, "the bucket answered 409 ConditionalRequestConflict"));
    } else if (kind != Kind::read && bucket.draw(faults.late_per_mille)) {
      apply_later();
      answer(done, timeout);
    } else {
      if (kind == Kind::write && bucket.draw(faults.repeated_per_mille)) apply_later();
      const bool lost = bucket.draw(faults.lost_answer_per_mille);
      bucket.executor_.start_timer(bucket.draw_latency(is_create), [&bucket, answer, effect, done, lost, timeout] {
        Result<T> result = effect(bucket);
        answer(done, lost ? Result<T>(timeout) : std::move(result));
      });
    }
    return [done] { done.complete(make_error(ErrorCode::cancelled, "cancelled during a request to the bucket")); };
  });
  co_return co_await wait;
}

io::Task<Result<void>> BucketClient::put(std::string key, io::SharedBytes body, object_store::ObjectKind) {
  return request<void>(Kind::write, [key, body](BucketModel& bucket) -> Result<void> {
    bucket.objects_[key] = body;
    return {};
  });
}

io::Task<Result<void>> BucketClient::create(std::string key, io::SharedBytes body) {
  if (creating_.contains(key)) {
    ++bucket_.repeated_creates_;
    bucket_.repeated_keys_.insert(key);
  }
  creating_.insert(key);
  auto sent = request<void>(Kind::single_write, [key, body](BucketModel& bucket) -> Result<void> {
    if (!bucket.objects_.emplace(key, body).second) {
      return make_error(ErrorCode::exists, "model://bucket/" + key + " exists");
    }
    if (bucket.repeated_keys_.contains(key) && bucket.deleted_.contains(key)) ++bucket.late_creates_;
    return {};
  });
  auto created = co_await std::move(sent);
  creating_.erase(creating_.find(key));
  co_return created;
}

io::Task<Result<object_store::ObjectBody>> BucketClient::get(std::string key,
                                                             std::optional<object_store::ByteRange> range) {
  using Body = object_store::ObjectBody;
  return request<Body>(Kind::read, [key, range](BucketModel& bucket) -> Result<Body> {
    const auto found = bucket.objects_.find(key);
    if (found == bucket.objects_.end()) return no_such_key(key);
    const io::SharedBytes& whole = found->second;
    if (range && range->offset >= whole->size()) return make_error(ErrorCode::range, "the range is out of bounds");
    const auto part = range ? io::share_bytes(whole->substr(range->offset, range->length)) : whole;
    Body body{.object_size = whole->size(), .bytes = std::make_shared<io::BufferedSource>(part)};
    if (!part->empty() && bucket.draw(bucket.faults_.broken_body_per_mille)) {
      body.bytes = std::make_shared<BrokenDownload>(part->substr(0, bucket.random_.below(part->size())));
    }
    return body;
  });
}

io::Task<Result<object_store::ObjectInfo>> BucketClient::head(std::string key) {
  return request<ObjectInfo>(Kind::read, [key](BucketModel& bucket) -> Result<ObjectInfo> {
    const auto found = bucket.objects_.find(key);
    if (found == bucket.objects_.end()) return no_such_key(key);
    return object_info(key, *found->second);
  });
}

io::Task<Result<void>> BucketClient::remove(std::string key) {
  return request<void>(Kind::write, [key](BucketModel& bucket) -> Result<void> {
    if (bucket.objects_.erase(key) != 0) bucket.deleted_.emplace(key, bucket.deletions_++);
    return {};
  });
}

io::Task<Result<object_store::Page<object_store::ObjectInfo>>> BucketClient::list(std::string prefix,
                                                                                  std::string token) {
  using Page = object_store::Page<ObjectInfo>;
  return request<Page>(Kind::read, [prefix, token](BucketModel& bucket) -> Result<Page> {
    Page page;
    auto next = token.empty() ? bucket.objects_.lower_bound(prefix) : bucket.objects_.upper_bound(token);
    for (; next != bucket.objects_.end() && next->first.starts_with(prefix) && page.next.empty(); ++next) {
      page.items.push_back(object_info(next->first, *next->second));
      if (page.items.size() == listed_per_page) page.next = next->first;
    }
    return page;
  });
}

io::Task<Result<object_store::MultipartUpload>> BucketClient::begin_upload(std::string key) {
  return request<MultipartUpload>(Kind::write, [key](BucketModel& bucket) -> Result<MultipartUpload> {
    const std::string id = std::to_string(++bucket.last_upload_);
    bucket.uploads_[id].key = key;
    return MultipartUpload{.key = key, .id = id};
  });
}

io::Task<Result<object_store::UploadedPart>> BucketClient::put_part(MultipartUpload upload, std::uint32_t number,
                                                                    io::SharedBytes body) {
  return request<UploadedPart>(Kind::write, [upload, number, body](BucketModel& bucket) -> Result<UploadedPart> {
    const auto found = bucket.uploads_.find(upload.id);
    if (found == bucket.uploads_.end()) return no_such_key(upload.key);
    found->second.parts[number] = body;
    return UploadedPart{.number = number, .tag = object_info(upload.key, *body).version};
  });
}

io::Task<Result<void>> BucketClient::complete_upload(MultipartUpload upload, std::vector<UploadedPart> parts) {
  return request<void>(Kind::write, [upload, parts](BucketModel& bucket) -> Result<void> {
    const auto found = bucket.uploads_.find(upload.id);
    if (found == bucket.uploads_.end()) return no_such_key(upload.key);
    std::string bytes;
    for (const UploadedPart& part : parts) {
      const auto stored = found->second.parts.find(part.number);
      if (stored == found->second.parts.end() || object_info(upload.key, *stored->second).version != part.tag) {
        return make_error(ErrorCode::invalid, "the bucket answered 400 InvalidPart");
      }
      bytes += *stored->second;
    }
    bucket.objects_[upload.key] = io::share_bytes(std::move(bytes));
    bucket.uploads_.erase(found);
    return {};
  });
}

io::Task<Result<void>> BucketClient::abort_upload(MultipartUpload upload) {
  return request<void>(Kind::write, [upload](BucketModel& bucket) -> Result<void> {
    bucket.uploads_.erase(upload.id);
    return {};
  });
}

io::Task<Result<object_store::Page<object_store::MultipartUpload>>> BucketClient::list_uploads(std::string prefix,
                                                                                               std::string) {
  using Page = object_store::Page<MultipartUpload>;
  return request<Page>(Kind::read, [prefix](BucketModel& bucket) -> Result<Page> {
    Page page;
    for (const auto& [id, upload] : bucket.uploads_) {
      if (upload.key.starts_with(prefix)) page.items.push_back({.key = upload.key, .id = id});
    }
    return page;
  });
}

io::Task<Result<std::string>> BucketClient::presign_get(std::string key, io::Duration) {
  co_return "https://bucket.example/" + key + "?signature=model";
}

io::Task<Result<bool>> BucketClient::is_public(std::string) {
  return request<bool>(Kind::read, [](BucketModel&) -> Result<bool> { return false; });
}

}  // namespace hansa::sim
