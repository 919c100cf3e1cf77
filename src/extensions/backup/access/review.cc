#include "extensions/backup/access/review.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>

#include "base/io/wait.h"
#include "extensions/backup/access/grants.h"
#include "extensions/backup/access/operations.h"
#include "host/api/admin/serve.h"

namespace hansa::backup {
namespace {

io::Task<Result<GrantPage>> toggle_page(catalog::Catalog& catalog, std::string after, GrantFilter toggles,
                                        bool is_restore = false) {
  GrantPage page;
  catalog::Planner planner = [&](const catalog::Planning& now) {
    auto plan = plan_toggle(now, after, toggles, page);
    if (plan) plan->skips_site_guard = is_restore;
    return plan;
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner), catalog::Weight::heavy));
  co_return page;
}

// A page is small enough for one commit. A list joins several, because each request may cross a slow network.
io::Task<Result<GrantPage>> list_page(catalog::Catalog& catalog, std::string after, GrantFilter selects) {
  constexpr int pages_per_answer = 16;
  const auto read = [&](catalog::Snapshot& view) -> Result<GrantPage> {
    GrantPage joined{.grants = {}, .next = after};
    for (int count = 0; count < pages_per_answer; ++count) {
      HANSA_TRY(const GrantPage page, read_grants(view, joined.next));
      std::ranges::copy_if(page.grants, std::back_inserter(joined.grants), selects);
      joined.next = page.next;
      if (page.next.empty()) break;
    }
    return joined;
  };
  co_return co_await catalog.read(catalog::Freshness::local, io::Pool::query, read);
}

answers::Grant describe_grant(const Grant& grant) {
  return {
      .kind = grant.kind, .id = grant.id, .user = grant.user, .name_space = grant.name_space, .detail = grant.detail};
}

api::Reply<answers::GrantPage> review_grants(catalog::Catalog& catalog, bool resumes, api::AdminCall& call,
                                             requests::GrantSelection wanted) {
  const GrantFilter selects = [&wanted](const Grant& grant) {
    const auto fits = [](const std::string& filter, const std::string& value) {
      return filter.empty() || filter == value;
    };
    return grant.suspended && fits(wanted.kind, grant.kind) && fits(wanted.id, grant.id) &&
           fits(wanted.user, grant.user) && fits(wanted.name_space, grant.name_space);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  auto step = resumes ? toggle_page(catalog, wanted.last, selects) : list_page(catalog, wanted.last, selects);
  HANSA_CO_TRY(const GrantPage page, co_await std::move(step));
  answers::GrantPage answer{.next = page.next};
  for (const Grant& grant : page.grants) {
    answer.grants.push_back(describe_grant(grant));
    if (resumes) call.audit("access_resumed", grant.id, grant.kind);
  }
  co_return answer;
}

io::Task<Result<void>> end_all_sessions(accounts::Sessions& sessions) {
  accounts::ListQuery query;
  do {
    HANSA_CO_TRY(const auto page, co_await sessions.list(query));
    std::set<std::string> users;
    for (const accounts::SessionRecord& session : page.records) users.insert(session.user);
    for (const std::string& user : users) HANSA_CO_RETURN_IF_ERROR(co_await sessions.revoke_all(user));
    query.after = page.next;
  } while (!query.after.empty());
  co_return {};
}

}  // namespace

io::Task<Result<void>> suspend_grants(catalog::Catalog& catalog) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  const GrantFilter is_valid = [](const Grant& grant) { return !grant.suspended; };
  GrantPage page;
  do {
    HANSA_CO_TRY(page, co_await toggle_page(catalog, page.next, is_valid, /*is_restore=*/true));
  } while (!page.next.empty());
  co_return {};
}

io::Task<Result<void>> end_restored_access(accounts::Accounts& accounts, bool suspend) {
  if (suspend) HANSA_CO_RETURN_IF_ERROR(co_await suspend_grants(accounts.catalog()));
  HANSA_CO_RETURN_IF_ERROR(co_await end_all_sessions(accounts.sessions()));
  HANSA_CO_RETURN_IF_ERROR(co_await accounts.signing_keys().rotate(accounts::Rotation::revoke_old));
  co_return {};
}

io::Task<void> watch_suspension(catalog::Catalog& catalog, Logger& log, std::atomic<bool>& is_suspended) {
  while (!co_await catalog.barrier()) {
    if (!co_await io::sleep_for(suspension_check_interval)) co_return;
  }
  std::string after;
  io::Duration pause{};
  while (co_await io::sleep_for(pause)) {
    const auto page = co_await list_page(catalog, after, &Grant::suspended);
    pause = suspension_check_interval;
    if (!page) continue;
    if (page->grants.empty()) {
      after = page->next;
      if (after.empty()) break;
      pause = {};
    } else if (!is_suspended.exchange(true)) {
      log.warn("a restore has suspended access; review it with `hansa suspended list CONFIG`");
    }
  }
  is_suspended = false;
}

void add_review_routes(std::vector<api::Route>& routes, catalog::Catalog& catalog) {
  routes.push_back(api::serve(operations::list_suspended, std::bind_front(review_grants, std::ref(catalog), false)));
  routes.push_back(api::serve(operations::resume_suspended, std::bind_front(review_grants, std::ref(catalog), true)));
  routes.back().audited = false;  // Each grant has its own audit event, and most pages may resume none.
}

}  // namespace hansa::backup
