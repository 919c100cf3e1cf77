#include "registry/hooks.h"

#include <utility>

namespace hansa::registry {

void Hooks::add(WriteHook& hook) {
  const MutexLock lock(mutex_);
  writes_.push_back(&hook);
}

io::Task<Result<Amendment>> Hooks::before_push(ManifestWrite write) const {
  return ask_all([write = std::move(write)](WriteHook& hook) { return hook.before_push(write); });
}

io::Task<Result<Amendment>> Hooks::before_deletion(ManifestDeletion deletion) const {
  return ask_all([deletion = std::move(deletion)](WriteHook& hook) { return hook.before_deletion(deletion); });
}

io::Task<Result<Amendment>> Hooks::ask_all(Ask ask) const {
  std::vector<WriteHook*> hooks;
  {
    const MutexLock lock(mutex_);
    hooks = writes_;
  }
  std::vector<Amendment> amendments;
  for (WriteHook* hook : hooks) {
    HANSA_CO_TRY(auto amendment, co_await ask(*hook));
    if (amendment) amendments.push_back(std::move(amendment));
  }
  if (amendments.empty()) co_return Amendment();
  co_return Amendment([all = std::move(amendments)](const catalog::Planning& planning, catalog::Plan& plan) {
    for (const Amendment& amendment : all) {
      if (auto applied = amendment(planning, plan); !applied) return applied;
    }
    return Result<void>{};
  });
}

Amendment Hooks::before_mirroring(MirroredWrite write) const {
  MirrorHook* hook = mirror_;
  return hook != nullptr ? hook->before_mirroring(std::move(write)) : Amendment();
}

PullHook* Hooks::pull_hook(const oci::RepositoryName& repository) const {
  PullHook* hook = pull_;
  return hook != nullptr && hook->applies_to(repository) ? hook : nullptr;
}

catalog::Planner amended(catalog::Planner planner, Amendment amendment) {
  if (!amendment) return planner;
  return [planner = std::move(planner),
          amendment = std::move(amendment)](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(catalog::Plan plan, planner(planning));
    HANSA_CHECK(amendment(planning, plan));
    return plan;
  };
}

}  // namespace hansa::registry
