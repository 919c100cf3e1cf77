#include "catalog/plan/plan_activity.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "catalog/plan/plan_parts.h"
#include "catalog/plan/record_writes.h"

namespace hansa::catalog {

void add_activity(const Planning& planning, const Activity& activity, Plan& plan) {
  ActivityRecord record;
  record.time_ms = wall_ms(planning);
  record.author = activity.author;
  record.action = activity.action;
  record.scope = activity.scope;
  record.object = activity.object;
  record.detail = activity.detail;
  add_activity_record(planning, std::move(record), plan);
}

void add_activity_record(const Planning& planning, ActivityRecord record, Plan& plan, std::int64_t order_ms) {
  constexpr std::string_view cut_mark = " [truncated]";
  if (!plan.commit) return;
  for (std::string* text : {&record.author.user, &record.author.credential, &record.object, &record.detail}) {
    if (text->size() > max_activity_text)
      text->replace(max_activity_text - cut_mark.size(), std::string::npos, cut_mark);
  }
  // The position among the writes keeps the entries of one commit apart and in order.
  std::string key = fmt::format("{}-{}-{:02x}", activity_key_at(std::max(record.time_ms, order_ms)), planning.operation,
                                plan.commit->puts.size());
  replace_record(*plan.commit, std::move(key), 0, record);
}

}  // namespace hansa::catalog
