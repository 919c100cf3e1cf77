// Protects the content that a pusher's HEAD has found from eviction (P7, ADR 107).
#pragma once

#include "catalog/plan/plan_eviction.h"
#include "extensions/mirror/on_demand/route.h"

namespace hansa::mirror {

// Returns true if it has written a record. The caller must then look the content up again, because an eviction may have
// come first. Fails with the errors of a commit, except that a pull must work while the metadata store is full.
inline io::Task<Result<bool>> confirm_for_push(Context& context, const auth::Access& who, const Route& route,
                                               oci::Digest digest) {
  const auth::MirrorHints& hints = who.options.mirror;  // Either of them marks a pull.
  if (context.ports.space == nullptr || !who.may_push(route.local) || !hints.via.empty() || !hints.registry.empty())
    co_return false;
  const catalog::Planner plan = [&](const catalog::Planning& planning) {
    return catalog::plan_confirm(planning, route.local, digest);
  };
  const auto done = co_await context.ports.catalog.submit(plan);
  if (!done && done.error().code != ErrorCode::out_of_space) co_return done.error();
  co_return done && done->changed;
}

}  // namespace hansa::mirror
