#include "sim/workloads/memory_run.h"

#include <malloc.h>

#include <algorithm>

#include "sim/workloads/fault_loop.h"
#include "sim/workloads/history_client.h"

#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer) || __has_feature(memory_sanitizer)
#define HANSA_SANITIZER_HEAP
#endif
#endif

namespace hansa::sim {
namespace {

constexpr std::uint64_t max_round_pause_ms = 300;  // Between two rounds.
constexpr int memory_tag_count = 3;
// Long enough for garbage collection to finish and for peers to time out incomplete transfers.
constexpr io::Duration idle_time = std::chrono::minutes(12);
// The first epochs are ignored, because caches and tables are still reaching their working size.
constexpr std::size_t warm_up = 3;
// Allowed growth per round in bytes, for allocator overhead and tables that grow by doubling.
constexpr std::size_t slack_per_round = 1024;

}  // namespace

bool MemoryRun::can_measure_heap() {
#if defined(HANSA_SANITIZER_HEAP)
  return false;
#else
  return true;
#endif
}

MemoryRun::MemoryRun(World& world, SimCluster& cluster, io::Duration grace, MemoryOptions options)
    : world_(world),
      cluster_(cluster),
      grace_(grace),
      options_(options),
      executor_(world, "client"),
      random_(world.random("requests")),
      faults_(world.random("faults")) {
  for (const char* name : {"team/app", "team/lib"}) repositories_.push_back(*oci::RepositoryName::parse(name));
}

void MemoryRun::violation(const std::string& what) {
  violations_.push_back(what);
  cluster_.log(0).error("VIOLATION " + what);
  world_.note("violation");
}

template <class T>
io::Task<Answer<T>> MemoryRun::call(Request<T> action) {
  return cluster_.call<Result<T>>(random_.below(cluster_.size()), std::move(action));
}

// ---- requests of a round ----------------------------------------------------------------------------------------

io::Task<bool> MemoryRun::push(Image image, oci::RepositoryName repository) {
  for (const auto& [digest, content] : image.blobs) {
    const auto bytes = std::make_shared<io::MemorySource>(as_bytes(content));
    Request<void> action = [repository, digest, bytes](registry::Registry& registry) {
      return registry.push_blob(client(), repository, digest, *bytes);
    };
    const auto pushed = co_await call<void>(std::move(action));
    if (!succeeded(pushed)) co_return false;
  }
  const auto body = std::make_shared<registry::ManifestPush>();
  body->reference = image.digest;
  if (!random_.one_in(3)) body->reference = *oci::Tag::parse("t" + std::to_string(random_.below(memory_tag_count)));
  body->media_type = std::string(image.type);
  body->body = image.body;
  Request<registry::ManifestPushed> put = [repository, body](registry::Registry& registry) {
    return registry.put_manifest(client(), repository, *body);
  };
  const auto answer = co_await call<registry::ManifestPushed>(std::move(put));
  if (!succeeded(answer)) co_return false;
  ++acknowledged_;
  Request<registry::ManifestContent> get = [repository, digest = image.digest](registry::Registry& registry) {
    return registry.get_manifest(client(), repository, digest);
  };
  co_await call<registry::ManifestContent>(std::move(get));
  for (const auto& [blob, content] : image.blobs) {
    Request<registry::BlobContent> pull = [repository, digest = blob](registry::Registry& registry) {
      return registry.get_blob(client(), repository, digest);
    };
    co_await call<registry::BlobContent>(std::move(pull));
  }
  co_return true;
}

// Runs four uploads: one abandoned, one cancelled, one finished twice and one finished with the wrong digest.
io::Task<void> MemoryRun::leave_uploads(oci::RepositoryName repository) {
  enum Fate : std::uint8_t { left, cancelled, repeated, wrong, fates };
  for (int fate = left; fate != fates; ++fate) {
    Request<registry::UploadStatus> begin = [repository](registry::Registry& registry) {
      return registry.begin_upload(client(), repository, oci::Algorithm::sha256);
    };
    const auto begun = co_await call<registry::UploadStatus>(std::move(begin));
    if (!succeeded(begun)) continue;
    const std::string session = (*begun)->session;
    const std::string content = "upload " + std::to_string(++fresh_);
    const auto bytes = std::make_shared<io::MemorySource>(as_bytes(content));
    Request<registry::UploadStatus> append = [=](registry::Registry& registry) {
      return registry.append_upload(client(), repository, session, {}, *bytes);
    };
    co_await call<registry::UploadStatus>(std::move(append));
    if (fate == left) continue;
    if (fate == cancelled) {
      Request<void> cancel = [=](registry::Registry& registry) {
        return registry.cancel_upload(client(), repository, session);
      };
      co_await call<void>(std::move(cancel));
      continue;
    }
    const auto digest = sha256(fate == wrong ? content + "?" : content);
    const auto nothing = std::make_shared<io::MemorySource>(as_bytes(std::string_view()));
    Request<void> finish = [=](registry::Registry& registry) {
      return registry.finish_upload(client(), repository, session, {}, *nothing, digest);
    };
    co_await call<void>(finish);
    co_await call<void>(finish);
  }
}

// Requests new names and digests that do not exist, to check that nothing is retained about failed lookups.
io::Task<void> MemoryRun::request_missing_content() {
  const auto missing_repository = *oci::RepositoryName::parse("nobody/has" + std::to_string(++fresh_));  // Stored name.
  const auto repository = drawn_from(repositories_, random_);
  const auto digest = sha256("nothing " + std::to_string(fresh_));
  const auto tag = *oci::Tag::parse("never" + std::to_string(fresh_));
  for (const auto& name : {missing_repository, repository}) {
    Request<registry::ManifestContent> get = [=](registry::Registry& registry) {
      return registry.get_manifest(client(), name, tag);
    };
    co_await call<registry::ManifestContent>(std::move(get));
    Request<registry::BlobHead> head = [=](registry::Registry& registry) {
      return registry.head_blob(client(), name, digest);
    };
    co_await call<registry::BlobHead>(std::move(head));
    Request<registry::ReferrerList> list = [=](registry::Registry& registry) {
      return registry.list_referrers(client(), name, digest, {}, {});
    };
    co_await call<registry::ReferrerList>(std::move(list));
    Request<void> remove = [=](registry::Registry& registry) { return registry.delete_manifest(client(), name, tag); };
    co_await call<void>(std::move(remove));
    Request<registry::UploadStatus> status = [=](registry::Registry& registry) {
      return registry.upload_status(client(), name, digest.text());
    };
    co_await call<registry::UploadStatus>(std::move(status));
  }
  Request<registry::NameList> tags = [=](registry::Registry& registry) {
    return registry.list_tags(client(), missing_repository, {});
  };
  co_await call<registry::NameList>(std::move(tags));
  Request<bool> mount = [=](registry::Registry& registry) {
    return registry.mount_blob(client(), repository, digest, missing_repository);
  };
  co_await call<bool>(std::move(mount));
  // This push is rejected because its blobs are missing.
  const Image image = draw_image(random_);
  const auto body = std::make_shared<registry::ManifestPush>();
  body->reference = tag;
  body->media_type = std::string(image.type);
  body->body = image.body;
  Request<registry::ManifestPushed> put = [=](registry::Registry& registry) {
    return registry.put_manifest(client(), missing_repository, *body);
  };
  co_await call<registry::ManifestPushed>(std::move(put));
}

io::Task<void> MemoryRun::rounds() {
  for (std::size_t i = 0; i < options_.rounds; ++i) {
    const auto repository = drawn_from(repositories_, random_);
    const Image one = draw_image(random_);
    const Image other = draw_image(random_);
    const bool present = co_await push(one, repository);
    co_await push(other, repository);
    // Without its subject, a referrer would be kept forever as one that refers to an image in another repository.
    if (present) co_await push(draw_attachment(random_, one), repository);
    Image index = make_index(one, other);
    for (const auto& child : index.children) index.blobs.erase(child);  // Already pushed as manifests.
    co_await push(std::move(index), repository);
    co_await leave_uploads(repository);
    co_await request_missing_content();
    auto slept = co_await io::sleep_for(std::chrono::milliseconds(random_.below(max_round_pause_ms)));
    if (!slept) co_return;
  }
}

// Deletes all tags, so that garbage collection removes the rest.
io::Task<void> MemoryRun::delete_all_tags() {
  for (const auto& repository : repositories_) {
    for (int i = 0; i < memory_tag_count; ++i) {
      Request<void> remove = [repository, i](registry::Registry& registry) {
        return registry.delete_manifest(client(), repository, *oci::Tag::parse("t" + std::to_string(i)));
      };
      co_await call<void>(std::move(remove));
    }
  }
}

// ---- main loop --------------------------------------------------------------------------------------------------

void MemoryRun::inject_faults() {
  if (faults_.one_in(2)) cluster_.heal();
  const std::size_t one = faults_.below(cluster_.size());
  const std::size_t other = faults_.below(cluster_.size());
  if (options_.partitions && faults_.one_in(6) && one != other) cluster_.cut(one, other);
  if (options_.partitions && faults_.one_in(10)) cluster_.cut_from_etcd(other);
  if (options_.partitions && faults_.one_in(10)) cluster_.etcd().break_watches();
}

void MemoryRun::run_all() {
  constexpr io::Duration join_timeout = std::chrono::minutes(3);
  cluster_.start_all();
  if (!cluster_.wait_until_joined(join_timeout)) {
    violation("the cluster did not form before any fault was injected");
    return;
  }
  for (std::size_t epoch = 0; epoch < options_.epochs; ++epoch) {
    {
      io::TaskScope scope(executor_);
      scope.spawn("client", rounds());
      run_with_faults(world_, scope, faults_, [this] { inject_faults(); });
    }
    cluster_.heal();
    if (!cluster_.wait_until_joined(join_timeout)) {
      violation("the cluster did not recover after all faults were healed");
      return;
    }
    run(world_, executor_, delete_all_tags());
    world_.run_for(idle_time);
    run(world_, executor_, cluster_.call_node<Result<void>>(0, trim_history));
    cluster_.etcd().compact(cluster_.etcd().state().revision);
    world_.run_for(grace_);
    in_use_.push_back(heap_in_use());
    // An entry of the activity log has one change or several, so their number varies below the limit of changes.
    const auto& keys = cluster_.etcd().state().keys;
    const auto entries = static_cast<std::size_t>(
        std::ranges::count_if(keys, [](const auto& one) { return one.first.contains("/activity/"); }));
    if (entries > few_changes) violation("P11 violated: the activity log has " + std::to_string(entries) + " entries");
    keys_.push_back(keys.size() - entries);
    cluster_.log(0).info("finished an epoch", {{"bytes", in_use_.back()}, {"keys", keys_.back()}});
  }
  check();
}

std::size_t MemoryRun::heap_in_use() {
  const auto info = mallinfo2();
  std::size_t bytes = info.uordblks + info.hblkhd;
  for (std::size_t i = 0; i < cluster_.size(); ++i) bytes -= cluster_.disk(i).memory();
  return bytes;
}

void MemoryRun::check() {
  if (keys_.back() > keys_.front()) {
    violation("P11 violated: etcd has " + std::to_string(keys_.back()) +
              " keys at the end, but after the first epoch it had " + std::to_string(keys_.front()));
  }
  if (!can_measure_heap() || in_use_.size() <= warm_up) return;
  const std::size_t before = in_use_[warm_up - 1];
  const std::size_t rounds = (in_use_.size() - warm_up) * options_.rounds;
  if (in_use_.back() <= before + rounds * slack_per_round) return;
  std::string sizes;
  for (const std::size_t bytes : in_use_) sizes += " " + std::to_string(bytes / 1024);
  violation("P11 violated: idle memory use grew by " + std::to_string((in_use_.back() - before) / rounds) +
            " bytes per round; KiB after each epoch:" + sizes);
}

}  // namespace hansa::sim
