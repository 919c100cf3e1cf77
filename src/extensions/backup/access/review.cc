#include "extensions/backup/access/review.h"

#include <utility>

#include "base/json.h"
#include "extensions/accounts/suspension.h"
#include "extensions/backup/access/grants.h"
#include "registry/auth/audited_change.h"

namespace hansa::backup {
namespace {

io::Task<Result<GrantPage>> toggle_page(catalog::Catalog& catalog, std::string after, GrantFilter toggles) {
  GrantPage page;
  catalog::Planner planner = [&](const catalog::Planning& now) { return plan_toggle(now, after, toggles, page); };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner), catalog::Weight::heavy));
  co_return page;
}

io::Task<Result<GrantPage>> list_page(catalog::Catalog& catalog, std::string after, GrantFilter selects) {
  auto read = [&](catalog::Snapshot& view) { return read_grants(view, after); };
  HANSA_CO_TRY(GrantPage page, co_await catalog.read_view(io::Pool::query, std::move(read)));
  std::erase_if(page.grants, std::not_fn(selects));
  co_return page;
}

Json describe_grant(const Grant& grant) {
  return {{"kind", grant.kind},
          {"id", grant.id},
          {"user", grant.user},
          {"namespace", grant.name_space},
          {"detail", grant.detail}};
}

}  // namespace

io::Task<Result<void>> suspend_grants(catalog::Catalog& catalog) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  const GrantFilter is_valid = [](const Grant& grant) { return !grant.suspended; };
  GrantPage page;
  do {
    HANSA_CO_TRY(page, co_await toggle_page(catalog, page.next, is_valid));
  } while (!page.next.empty());
  co_return {};
}

io::Task<Result<void>> end_restored_access(accounts::Accounts& accounts, bool suspend) {
  if (suspend) HANSA_CO_RETURN_IF_ERROR(co_await suspend_grants(accounts.catalog()));
  co_return co_await accounts::end_restored_logins(accounts);
}

io::Task<Result<std::string>> review_grants(catalog::Catalog& catalog, auth::Audit audit, std::string request) {
  const Json fields = parse_json(request);
  if (!fields.is_object()) co_return make_error(ErrorCode::invalid, "the request is malformed or too long");
  const GrantFilter selects = [&fields](const Grant& grant) {
    const auto fits = [&fields](const char* name, const std::string& value) {
      const std::string wanted = json_string(fields, name);
      return wanted.empty() || wanted == value;
    };
    return grant.suspended && fits("kind", grant.kind) && fits("id", grant.id) && fits("user", grant.user) &&
           fits("namespace", grant.name_space);
  };
  const std::string after = json_string(fields, "after");
  const bool resumes = json_flag(fields, "resume");
  if (after.empty()) HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  auto step = resumes ? auth::audited_change(toggle_page(catalog, after, selects)) : list_page(catalog, after, selects);
  HANSA_CO_TRY(const GrantPage page, co_await std::move(step));
  Json answer = {{"grants", Json::array()}, {"next", page.next}};
  for (const Grant& grant : page.grants) {
    answer["grants"].push_back(describe_grant(grant));
    if (!resumes) continue;
    audit.record(
        {.action = "access_resumed", .client = auth::admin_socket_address, .object = grant.id, .detail = grant.kind});
  }
  co_return format_json(answer);
}

}  // namespace hansa::backup
