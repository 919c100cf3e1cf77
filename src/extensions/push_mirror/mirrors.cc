#include "extensions/push_mirror/mirrors.h"

#include <algorithm>
#include <utility>

#include "extensions/push_mirror/transfer/worker.h"

namespace hansa::push_mirror {

io::Task<void> Mirrors::replace(List wanted) {
  io::Executor& executor = (co_await io::current_context()).executor();
  List previous;
  {
    const MutexLock lock(mutex_);
    previous = std::exchange(running_, wanted);
  }
  for (const auto& mirror : previous) {
    if (std::ranges::count(wanted, mirror) == 0) co_await mirror->tasks->close();
  }
  for (const auto& mirror : wanted) {
    if (mirror->tasks) continue;
    io::TaskScope& tasks = mirror->tasks.emplace(executor);
    tasks.spawn("follow the backlog", mirror->backlog.follow());
    tasks.spawn("prepare a push mirror", prepare_for_promotion(mirror->rule));
    tasks.spawn("work on a push mirror", work_on_rule(mirror->rule, mirror->backlog, mirror->counters));
  }
}

Mirrors::List Mirrors::all() const {
  const MutexLock lock(mutex_);
  return running_;
}

Result<std::shared_ptr<PushMirror>> Mirrors::find(std::string_view name) const {
  for (const auto& mirror : all()) {
    if (mirror->rule.settings.name == name) return mirror;
  }
  return make_error(ErrorCode::not_found, Subject::request,
                    "there is no push mirror \"" + std::string(name) + "\"; see extensions.pushMirrors");
}

}  // namespace hansa::push_mirror
