#include "extensions/namespaces/queries.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/io/wait.h"
#include "base/strings.h"
#include "catalog/query/repository_kind.h"
#include "catalog/query/usage.h"
#include "extensions/accounts/times.h"
#include "extensions/namespaces/retention_preview.h"
#include "extensions/namespaces/space/report.h"
#include "extensions/namespaces/stored_restrictions.h"
#include "host/config/units.h"
#include "registry/maintenance/retention/retention_waits.h"

namespace hansa::namespaces {
namespace {

using auth::Role;

answers::NamespaceSummary summary_answer(const Namespace& record, Role role) {
  answers::NamespaceSummary shown{.name = record.name,
                                  .visibility = std::string(to_string(record.visibility)),
                                  .description = record.description,
                                  .role = std::string(to_string(role))};
  if (record.suspended_visibility != auth::Visibility::members) shown.public_suspended = true;
  if (record.is_deleted()) shown.deleted_at = accounts::format_time(record.deleted_ms);
  return shown;
}

// Returns the principal of the user or robot in the parameter `member`, that of the caller with `own`, or else nullopt.
io::Task<Result<std::optional<auth::Identity>>> wanted_member(const Request& request,
                                                              const requests::NamespacePage& sent) {
  const std::string field = "member";
  const std::string source_field = "source";
  const std::string& name = sent.member;
  if (name.empty() && !sent.source.empty()) co_return invalid_field(source_field, "has no effect without member");
  if (sent.own) {
    if (!name.empty()) co_return field_error(ErrorCode::invalid, "own", "cannot be combined with member");
    if (!request.caller.may_change())
      co_return field_error(ErrorCode::denied, "own", "needs a user's login or an API key without scopes");
    co_return request.ports.configured()->principal_of(request.caller.admission().login);
  }
  if (name.empty()) co_return std::nullopt;
  const std::string_view home = auth::namespace_of_robot(name);
  if (!request.caller.is_admin() && (request.caller.role_in(home) != Role::owner || !request.caller.may_change())) {
    co_return field_error(ErrorCode::denied, field,
                          "only administrators may ask about anyone; owners may ask about their robots");
  }
  const auto configured = request.ports.configured();
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.catalog.barrier());
  if (home.empty()) {
    HANSA_CO_TRY(const auth::Login login, co_await configured->people.find(name, sent.source, field, source_field));
    co_return configured->principal_of(login);
  }
  HANSA_CO_TRY(const auto robot, request.ports.catalog.read(find_robot, name));
  if (!robot) co_return field_error(ErrorCode::invalid, field, "there is no such robot");
  co_return configured->principal_of(login_of(*robot));
}

Result<answers::NamespacePage> page_of_namespaces(const Request& request, const requests::NamespacePage& sent,
                                                  const auth::NamespaceTable& table,
                                                  const std::optional<auth::Identity>& member,
                                                  catalog::Snapshot& view) {
  const std::size_t size = sent.size;
  const auth::Visibility needed = visibility_needed_by(request);
  std::map<std::string, Role> visible;
  const auto consider = [&](const std::string& name, const auth::NamespaceRules& rules) {
    if (name <= sent.last || !name.starts_with(sent.prefix)) return;
    if (visible.size() > size && name > visible.rbegin()->first) return;
    const Role role = request.caller.role_in(name);
    const bool is_visible = role != Role::none || rules.visibility() >= needed;
    if (member ? rules.role_of(*member) != Role::none : is_visible) visible.emplace(name, role);
    if (visible.size() > size + 1) visible.erase(std::prev(visible.end()));
  };
  if (sent.names.empty()) table.for_each(consider);
  for (const std::string_view name : strings::split(sent.names, ',')) {
    if (const auto rules = table.find(name)) consider(std::string(name), *rules);
  }
  answers::NamespacePage page;
  if (visible.size() > size) {
    visible.erase(std::prev(visible.end()));
    page.next = visible.rbegin()->first;
  }
  const UploadsByNamespace uploads = request.ports.space.uploads().here();
  for (const auto& [name, role] : visible) {
    HANSA_TRY(const auto record, catalog::find_record<Namespace>(view, keys::name_space(name)));
    if (!record || (!member && role == Role::none && record->visibility < needed)) continue;
    page.namespaces.push_back({summary_answer(*record, role)});
    if (member) page.namespaces.back().member_role = to_string(table.find(name)->role_of(*member));
    if (role == Role::none) continue;
    HANSA_TRY(page.namespaces.back().space, request.ports.space.account_of(view, name, uploads));
  }
  return page;
}

Result<answers::RepositoryPage> page_of_repositories(const Request& request,
                                                     const requests::NamespaceRepositoryPage& sent,
                                                     catalog::Snapshot& view) {
  HANSA_RETURN_IF_ERROR(require_namespace(view, request.name));
  const std::size_t size = sent.page.size;
  const std::string& after = sent.page.last;
  std::vector<oci::RepositoryName> names;
  if (const auto& name = sent.repository) {
    if (auth::namespace_of(*name) != request.name) {
      return field_error(ErrorCode::invalid, "repository", "must be the full name of a repository in the namespace");
    }
    HANSA_TRY(const auto state, view.repository_state(*name));
    HANSA_TRY(const meta::Revision described, view.mod_of(keys::description(name->text())));
    if (described != 0 || (state && state->populated())) names.push_back(*name);
  } else {
    HANSA_TRY(names, repositories_in(view, request.name, after, size + 1));
    HANSA_TRY(const auto described, described_in(view, request.name, after, size + 1));
    names.insert(names.end(), described.begin(), described.end());
    std::ranges::sort(names, {}, &oci::RepositoryName::text);
    names.erase(std::unique(names.begin(), names.end()), names.end());
  }
  answers::RepositoryPage page;
  if (names.size() > size) {
    names.resize(size);
    page.next = names.back().text();
  }
  for (const oci::RepositoryName& one : names) {
    if (!request.caller.may(auth::Action::read, one)) continue;
    HANSA_TRY(const Description description, description_of(view, one));
    page.repositories.push_back(repository_answer(one, description));
    HANSA_TRY(const auto state, view.repository_state(one));
    HANSA_TRY(const catalog::Space space, catalog::Usage(view).space_in(one));
    page.repositories.back().manifests = state ? state->manifests : 0;
    page.repositories.back().bytes = space.images() + space.mirrored;
    HANSA_TRY(const auto kind, catalog::kind_record(view, one));
    page.repositories.back().cache_of = kind.record.upstream;
  }
  return page;
}

Result<std::vector<answers::NamespaceMember>> members_answer(catalog::Snapshot& view, const Request& request,
                                                             const Namespace& record) {
  const auto configured = request.ports.configured();
  std::vector<answers::NamespaceMember> members;
  for (const Member& member : record.members) {
    answers::NamespaceMember one{.source = member.source, .role = member.role, .suspended = member.suspended};
    one.issuer = member.issuer;
    one.pending = member.pending;
    (member.is_group ? one.group : one.user) = member.name;
    HANSA_TRY(one.stale, configured->people.is_stale(view, member));
    members.push_back(std::move(one));
  }
  return members;
}

// A damaged robot must not hide its namespace. The list of robots reports it.
void add_expiry_warnings(const Request& request, const std::string& name, answers::Namespace& shown) {
  catalog::Catalog& catalog = request.ports.catalog;
  const auto robots = catalog.read(robots_in, name);
  const auto uses =
      catalog.read([&](catalog::Snapshot& view) { return request.ports.robot_usage.last_uses(view, name); });
  if (!robots) return;
  const std::int64_t now_ms = io::unix_ms(catalog.wall_time());
  for (const accounts::RobotRecord& robot : *robots) {
    if (expires_soon(robot, now_ms)) {
      shown.warnings.push_back(expiry_warning(user_name_of(robot), accounts::format_time(robot.expires_ms)));
    }
    if (const auto end_ms = uses ? end_of_used_old_secret(robot, *uses, now_ms) : std::nullopt) {
      shown.warnings.push_back(old_secret_warning(user_name_of(robot), accounts::format_time(*end_ms)));
    }
  }
}

answers::Robot with_uses(answers::Robot shown, const accounts::RobotRecord& robot, const RobotUses::Times& uses,
                         std::int64_t now_ms) {
  if (uses.contains(subject_of(robot))) shown.last_used_at = accounts::format_time(uses.at(subject_of(robot)));
  if (const auto used_ms = last_use_of_old_secrets(robot, uses, now_ms)) {
    shown.old_secret_last_used_at = accounts::format_time(*used_ms);
  }
  if (const auto end_ms = end_of_used_old_secret(robot, uses, now_ms)) {
    shown.used_old_secret_expires_at = accounts::format_time(*end_ms);
  }
  return shown;
}

}  // namespace

api::Reply<answers::NamespacePage> list_namespaces(const Request& request, const requests::NamespacePage& sent) {
  HANSA_CO_TRY(const auto member, co_await wanted_member(request, sent));
  HANSA_CO_TRY(const auto current, co_await request.ports.directory.current(std::nullopt));
  const auth::TablePtr table = current.table ? current.table : std::make_shared<const auth::NamespaceTable>();
  auto read = [&](catalog::Snapshot& view) { return page_of_namespaces(request, sent, *table, member, view); };
  HANSA_CO_TRY(auto page, co_await request.ports.catalog.read(catalog::Freshness::current, io::Pool::query, read));
  const auto configured = request.ports.configured();
  const bool available = configured->logins.has_methods();
  const bool sees_sources = available && request.caller.may_change();
  page.available = available;
  page.push_only_to_namespaces = configured->logins.push_only_to_namespaces;
  page.may_create = sees_sources && request.caller.is_admin();
  page.user_sources = sees_sources ? configured->people.user_sources() : std::vector<std::string>();
  page.group_sources = sees_sources ? configured->people.group_sources() : std::vector<std::string>();
  co_return page;
}

api::Reply<answers::Namespace> get_namespace(const Request& request) {
  HANSA_CO_RETURN_IF_ERROR(check_visible(request));
  auto read = [&](catalog::Snapshot& view) { return require_namespace(view, request.name); };
  HANSA_CO_TRY(const Namespace record,
               co_await request.ports.catalog.read(catalog::Freshness::current, io::Pool::query, read));
  const Role role = request.caller.role_in(request.name);
  if (role == Role::none && record.visibility < visibility_needed_by(request))
    co_return no_such_namespace(request.name);
  co_return namespace_answer(request, record, role);
}

api::Reply<answers::RobotList> list_robots(const Request& request) {
  co_return co_await request.ports.catalog.read(
      catalog::Freshness::current, io::Pool::query, [&](catalog::Snapshot& view) -> Result<answers::RobotList> {
        HANSA_RETURN_IF_ERROR(require_namespace(view, request.name));
        HANSA_TRY(const auto robots, robots_in(view, request.name));
        std::vector<answers::Robot> list;
        const std::int64_t now_ms = io::unix_ms(request.ports.catalog.wall_time());
        HANSA_TRY(const auto uses, request.ports.robot_usage.last_uses(view, request.name));
        for (const accounts::RobotRecord& robot : robots) {
          list.push_back(with_uses(robot_answer(request, {robot}), robot, uses, now_ms));
        }
        return answers::RobotList{.robots = std::move(list)};
      });
}

api::Reply<answers::RepositoryPage> list_repositories(const Request& request,
                                                      const requests::NamespaceRepositoryPage& sent) {
  // A key with scopes has no role, but may see the description of a repository that it can read.
  const auto& one = sent.repository;
  const bool reads_one =
      one && auth::namespace_of(*one) == request.name && request.caller.may(auth::Action::read, *one);
  if (!reads_one) HANSA_CO_RETURN_IF_ERROR(check_visible(request));
  co_return co_await request.ports.catalog.read(
      catalog::Freshness::current, io::Pool::query,
      [&](catalog::Snapshot& view) { return page_of_repositories(request, sent, view); });
}

api::Reply<answers::RetentionPreview> show_retention(const Request& request, const requests::RetentionProposal& sent) {
  constexpr io::Duration max_preview_wait = std::chrono::seconds(10);
  const Ports& ports = request.ports;
  HANSA_CO_TRY(Edit proposal, parse_proposed_retention(sent));
  HANSA_CO_TRY(const auto permit, co_await ports.previews.take(max_preview_wait));
  const auto compile = [&]() -> Result<Restrictions> {
    HANSA_TRY(const Namespace record, ports.catalog.read(require_namespace, request.name, ""));
    const Json wanted = proposal.retention.value_or(record.retention);
    HANSA_TRY(Restrictions compiled, ports.configured()->compile(request.name, restrictions_document({}, wanted, {})));
    if (wanted != record.retention && compiled.objection) return *compiled.objection;
    return compiled;
  };
  const auto preview = [&]() -> api::Reply<answers::RetentionPreview> {
    HANSA_CO_TRY(const Restrictions proposed, co_await io::blocking(io::Pool::query, compile));
    HANSA_CO_TRY(auto answer,
                 co_await preview_retention(ports.catalog, ports.maintenance, request.name, proposed.retention));
    answer.warnings = proposed.warnings;
    co_return answer;
  };
  co_return co_await ports.catalog.read(catalog::Freshness::current, preview());
}

Result<answers::Namespace> namespace_answer(const Request& request, const Namespace& record, Role role) {
  const Caller& caller = request.caller;
  const bool changes = caller.may_change();
  const bool is_robot = caller.identity().method == auth::Method::robot;
  // The rights of the role are not promised to a key with scopes, which may have fewer in some repositories.
  const auto has = [&](Role needed) { return role >= needed && (changes || is_robot); };
  answers::Namespace shown{summary_answer(record, role)};
  shown.may = {.pull = has(Role::reader) || record.visibility >= visibility_needed_by(request),
               .push = has(Role::writer),
               .remove = has(Role::maintainer),
               .describe = has(Role::maintainer),
               .manage = has(Role::owner),
               .set_quota = changes && caller.is_admin(),
               .delete_namespace = changes && caller.is_admin()};
  if (role != Role::none) shown.id = record.id();
  if (role == Role::none || is_robot) return shown;
  HANSA_TRY(shown.members, request.ports.catalog.read(members_answer, request, record));
  shown.history = {.keep_content_for = config::format_duration(std::chrono::milliseconds(record.keep_content_ms))};
  const auto add_usage = [&](catalog::Snapshot& view) -> Result<void> {
    HANSA_TRY(const catalog::NamespaceUsage usage, catalog::Usage(view).of(record.name));
    HANSA_TRY(const std::uint64_t kept, catalog::Usage(view).kept_by(record.name));
    shown.usage = {.bytes = usage.bytes, .kept_bytes = kept};
    HANSA_TRY(shown.space, request.ports.space.account_of(view, record.name, request.ports.space.uploads().here()));
    return {};
  };
  HANSA_RETURN_IF_ERROR(request.ports.catalog.read(add_usage));
  shown.managed_by = record.managed_by;
  shown.quota = record.quota;
  shown.retention = record.retention;
  shown.rules = record.rules;
  shown.created_at = accounts::format_time(record.created_ms);
  shown.version = record.operation;
  const auto configured = request.ports.configured();
  if (role == Role::owner && record.visibility == auth::Visibility::everyone && !configured->logins.own_token_service &&
      !configured->logins.token_service) {
    shown.warnings.emplace_back("docker pulls without a login only if an administrator sets http.externalUrl");
  }
  if (record.suspended_visibility != auth::Visibility::members ||
      std::ranges::any_of(record.members, &Member::suspended)) {
    shown.warnings.push_back("a restore has suspended roles or public access; see `hansa suspended list` on a node");
  }
  if (role == Role::owner && !record.is_deleted()) add_expiry_warnings(request, record.name, shown);
  for (const std::string& warning : request.ports.restrictions.warnings_of(record.name))
    shown.warnings.push_back(warning);
  HANSA_TRY(const auto waits, request.ports.catalog.read(maintenance::describe_retention_waits, record.name + "/"));
  for (const std::string& wait : waits) shown.warnings.push_back(wait);
  if (request.ports.history == nullptr) return shown;
  const auto ask_history = [&](catalog::Snapshot& view) {
    return request.ports.history->warnings_of(view, record.name);
  };
  HANSA_TRY(const auto warnings, request.ports.catalog.read(ask_history));
  for (const std::string& warning : warnings) shown.warnings.push_back(warning);
  return shown;
}

answers::Robot robot_answer(const Request& request, const Outcome::Robot& robot) {
  const accounts::RobotRecord& record = robot.record;
  const std::int64_t now_ms = io::unix_ms(request.ports.catalog.wall_time());
  answers::Robot shown{.name = short_name_of(record),
                       .username = user_name_of(record),
                       .role = record.role,
                       .description = record.description,
                       .scopes = record.scopes,
                       .disabled = record.disabled,
                       .expired = record.expired_at(now_ms),
                       .expires_soon = expires_soon(record, now_ms),
                       .suspended = record.suspended,
                       .created_at = accounts::format_time(record.created_ms),
                       .secret_set_at = accounts::format_time(record.secret_set_ms),
                       .version = record.operation};
  if (record.expires_ms != 0) shown.expires_at = accounts::format_time(record.expires_ms);
  if (const auto end_ms = end_of_old_secrets(record, now_ms))
    shown.old_secret_expires_at = accounts::format_time(*end_ms);
  shown.secret = robot.password;
  return shown;
}

answers::DescribedRepository repository_answer(const oci::RepositoryName& repository, const Description& description) {
  return {.name = repository.text(), .description = description.text, .version = description.operation};
}

}  // namespace hansa::namespaces
