// Implements ViewProgress.
#include "store/meta/etcd/store_impl.h"

namespace hansa::meta::etcd {

ViewProgress::State ViewProgress::state() const {
  const MutexLock guard(mutex_);
  return state_;
}

void ViewProgress::set(State state) {
  std::vector<Done> ready;
  Revision revision = 0;
  {
    const MutexLock guard(mutex_);
    state.loads = state_.loads + (state.loading && !state_.loading ? 1 : 0);
    state_ = std::move(state);
    if (state_.loading) return;
    revision = state_.revision;
    const auto take = [&ready](auto& queue, std::uint64_t reached) {
      const auto end = queue.upper_bound(reached);
      for (auto at = queue.begin(); at != end; ++at) ready.push_back(std::move(at->second));
      queue.erase(queue.begin(), end);
    };
    take(versions_, state_.head.version);
    take(revisions_, state_.revision);
  }
  for (const auto& done : ready) done.complete(revision);
}

void ViewProgress::fail(const Error& error) {
  std::multimap<std::uint64_t, Done> versions;
  std::multimap<std::uint64_t, Done> revisions;
  {
    const MutexLock guard(mutex_);
    versions.swap(versions_);
    revisions.swap(revisions_);
  }
  for (const auto& [target, done] : versions) done.complete(error);
  for (const auto& [target, done] : revisions) done.complete(error);
}

io::Task<Result<Revision>> ViewProgress::wait(std::multimap<std::uint64_t, Done>* queue, std::uint64_t target,
                                              bool version) {
  auto wait = io::wait_for<Result<Revision>>([&](Done done) -> io::Work {
    std::optional<Revision> reached;
    {
      const MutexLock guard(mutex_);
      const std::uint64_t now = version ? state_.head.version : state_.revision;
      if (state_.loading || now < target) {
        queue->emplace(target, done);
      } else {
        reached = state_.revision;
      }
    }
    if (reached) done.complete(*reached);
    // A cancelled wait stays queued until its target is reached. Completing it again has no effect.
    return [done] { done.complete(make_error(ErrorCode::cancelled, "the wait for the view was cancelled")); };
  });
  co_return co_await wait;
}

io::Task<Result<Revision>> ViewProgress::wait_version(std::uint64_t version) {
  return wait(&versions_, version, true);
}

io::Task<Result<Revision>> ViewProgress::wait_revision(Revision revision) {
  return wait(&revisions_, revision, false);
}

}  // namespace hansa::meta::etcd
