#include "extensions/namespaces/changes.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/io/wait.h"
#include "catalog/drop_cache.h"
#include "extensions/accounts/lifetime.h"
#include "extensions/accounts/stored.h"
#include "extensions/accounts/times.h"
#include "extensions/namespaces/queries.h"
#include "extensions/namespaces/removal.h"
#include "registry/auth/audited_change.h"

namespace hansa::namespaces {
namespace {

io::Duration minimum_time_of(const Ports& ports) {
  return ports.history != nullptr ? ports.history->settings().minimum_time : io::Duration::zero();
}

Editor editor_of(const Request& request, const Edit& edit) {
  const auto configured = request.ports.configured();
  // An owner may not publish a namespace that a mirror fills, because the mirror pulls with an administrator's
  // credentials for the upstream registry.
  return {.author = request.caller.author(),
          .is_admin = request.caller.is_admin(),
          .may_publish = !is_mirrored(edit.name, configured->claims),
          .latest_expiry_ms = accounts::latest_expiry_for(request.ports.catalog, request.caller.identity()),
          .minimum_time = minimum_time_of(request.ports),
          .is_stale = [configured](catalog::Snapshot& view, const Member& member) {
            return configured->people.is_stale(view, member);
          }};
}

Result<std::vector<Member>> members_in_view(catalog::Catalog& catalog, const std::string& name) {
  HANSA_TRY(auto record, catalog.read(catalog::find_record<Namespace>, keys::name_space(name)));
  return record ? std::move(record->members) : std::vector<Member>();
}

// Fails unless the restrictions compile after the edit. Retention and rules are checked together even if only one
// changes, because they share their limits.
Result<void> check_restrictions(const Ports& ports, const Edit& edit) {
  HANSA_TRY(auto stored, ports.catalog.read(catalog::find_record<Namespace>, keys::name_space(edit.name)));
  const Namespace record = std::move(stored).value_or(Namespace{});
  const bool only_quota = !edit.retention && !edit.rules;
  const Json document = restrictions_document(edit.quota.value_or(Json()),
                                              only_quota ? Json() : edit.retention.value_or(record.retention),
                                              only_quota ? Json() : edit.rules.value_or(record.rules));
  HANSA_TRY(const Restrictions compiled, ports.configured()->compile(edit.name, document));
  if (compiled.objection) return *compiled.objection;
  return {};
}

// Gives each robot a secret in case it needs one, which a pure planner cannot obtain. The result lets one file create a
// robot and make it a member elsewhere, in any order.
DeclaredRobots add_secrets(io::Random& random, std::span<Edit> edits) {
  DeclaredRobots declared;
  for (Edit& edit : edits) {
    for (RobotEdit& robot : edit.robots) {
      robot.secret = make_robot_secret(random);
      declared[std::string(auth::robot_prefix) + edit.name + "/" + robot.name] = robot.secret.id;
    }
  }
  return declared;
}

// Checks the restrictions, and adds the source and subject of new members. The view must be current.
io::Task<Result<void>> prepare(const Request& request, Edit& edit, const DeclaredRobots& declared) {
  const auto configured = request.ports.configured();
  if (edit.quota || edit.retention || edit.rules) {
    HANSA_CO_RETURN_IF_ERROR(
        co_await io::blocking(io::Pool::query, [&] { return check_restrictions(request.ports, edit); }));
  }
  if (edit.members.empty()) co_return {};
  HANSA_CO_TRY(const auto present, members_in_view(request.ports.catalog, edit.name));
  for (MemberEdit& member : edit.members) {
    if (!find_members(present, member.member).empty()) continue;
    HANSA_CO_TRY(member.resolved, co_await configured->people.resolve(member, declared));
  }
  co_return {};
}

io::Task<Result<void>> remove_caches_dropped_by(catalog::Catalog& catalog, const std::string& name) {
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  co_return co_await catalog::remove_dropped_caches(catalog, name);
}

io::Task<Result<Outcome>> commit_edit(const Request& request, const Edit& edit) {
  Outcome outcome;
  const Editor editor = editor_of(request, edit);
  catalog::Planner planner = [&](const catalog::Planning& planning) {
    return plan_edit(planning, edit, editor, outcome);
  };
  HANSA_CO_RETURN_IF_ERROR(
      co_await auth::audited_change(request.ports.catalog.submit(std::move(planner), catalog::Weight::heavy)));
  for (const Change& change : outcome.changes) audit(request, edit.name, change);
  // A failure must not hide the secrets of new robots. The caches are no longer served, and a job removes them later.
  if (outcome.created) static_cast<void>(co_await remove_caches_dropped_by(request.ports.catalog, edit.name));
  co_return outcome;
}

// Refuses to set the role of a stale member, because a success would suggest that the present user of the name has it.
Result<void> check_not_stale(const Request& request, const MemberEdit& edit) {
  HANSA_TRY(const auto present, members_in_view(request.ports.catalog, request.name));
  return request.ports.catalog.read([&](catalog::Snapshot& view) -> Result<void> {
    for (const std::size_t position : find_members(present, edit.member)) {
      HANSA_TRY(const bool stale, request.ports.configured()->people.is_stale(view, present[position]));
      if (!stale) continue;
      return field_error(
          ErrorCode::wrong_state, edit.member.is_group ? "group" : "user",
          "is a stale member from " + present[position].full_source() + "; remove it, and then add it again");
    }
    return {};
  });
}

io::Task<Result<Outcome>> update(const Request& request, Edit edit) {
  // The view must be current: an edit that seems to change nothing makes no commit, which would detect an old view.
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.catalog.barrier());
  const DeclaredRobots declared = add_secrets(request.ports.random, {&edit, 1});
  HANSA_CO_RETURN_IF_ERROR(co_await prepare(request, edit, declared));
  co_return co_await commit_edit(request, edit);
}

api::Reply<answers::Namespace> update_namespace(const Request& request, Edit edit) {
  HANSA_CO_TRY(const Outcome outcome, co_await update(request, std::move(edit)));
  if (request.caller.is_admin()) co_return namespace_answer(request, outcome.record, auth::Role::owner);
  // The caller's role in the answer comes from the new record, because an owner may have changed its own role.
  const auth::Role role =
      request.ports.configured()->role_of(request.caller.admission().login, *compile(outcome.record));
  co_return namespace_answer(request, outcome.record, role);
}

api::Reply<answers::Robot> update_robot(const Request& request, RobotEdit robot) {
  if (!is_name(robot.name)) co_return make_error(ErrorCode::not_found, Subject::request, "there is no such robot");
  Edit edit{.name = request.name, .robots = {std::move(robot)}};
  HANSA_CO_TRY(const Outcome outcome, co_await update(request, std::move(edit)));
  co_return robot_answer(request, outcome.robots[0]);
}

struct Preview {
  Outcome outcome;
  std::string covers = {};
  std::vector<std::string> warnings = {};
  std::vector<std::string> stale_members = {};  // Like Outcome::kept.
};

Result<Preview> preview_in_view(catalog::Snapshot& view, const Request& request, const Edit& edit) {
  const auto configured = request.ports.configured();
  const catalog::Planning planning{.view = view, .operation = "preview", .wall = request.ports.catalog.wall_time()};
  Preview preview;
  HANSA_RETURN_IF_ERROR(plan_edit(planning, edit, editor_of(request, edit), preview.outcome));
  if (edit.retention) {
    HANSA_TRY(Restrictions compiled, configured->compile(edit.name, restrictions_document({}, *edit.retention, {})));
    preview.warnings = std::move(compiled.warnings);
  }
  for (const Member& member : preview.outcome.record.members) {
    const auto is_added = [&](const MemberEdit& one) { return one.resolved && one.member.name == member.name; };
    if (member.is_group && !member.is_workload()) continue;
    if (!member.is_workload() && !member.former && std::ranges::any_of(edit.members, is_added)) continue;
    HANSA_TRY(const bool stale, configured->people.is_stale(view, member));
    if (stale)
      preview.stale_members.push_back(member.name +
                                      " is a stale member and grants nothing; remove it, and add it again");
  }
  if (!preview.outcome.created) return preview;
  if (!configured->logins.has_methods()) {
    return make_error(ErrorCode::invalid, Subject::request, "namespaces need logins; configure some in http.auth");
  }
  HANSA_TRY(preview.covers, covered_by(view, edit.name, configured->claims));
  return preview;
}

// Checks one entry of an Application as if it were committed now. The view must be current.
io::Task<Result<Preview>> check_entry(const Request& request, Edit& edit, const DeclaredRobots& declared) {
  if (!request.caller.is_admin() && request.caller.role_in(edit.name) != auth::Role::owner) {
    co_return field_error(ErrorCode::denied, "name", "you own no such namespace, and only administrators create one");
  }
  HANSA_CO_RETURN_IF_ERROR(co_await prepare(request, edit, declared));
  HANSA_CO_TRY(Preview preview, co_await io::blocking(io::Pool::query, [&] {
                 return request.ports.catalog.read(preview_in_view, request, edit);
               }));
  if (!preview.covers.empty() && !edit.confirmed) {
    co_return field_error(ErrorCode::wrong_state, "confirm",
                          "the namespace would cover " + preview.covers +
                              ". From then on only its roles would decide there; repeat this with confirm (--confirm) "
                              "if that is intended");
  }
  // The commit must do what the preview did. Otherwise it could create, without confirmation, a namespace that has been
  // removed meanwhile.
  edit.kind = preview.outcome.created ? Edit::Kind::create : Edit::Kind::update;
  co_return preview;
}

answers::AppliedNamespace applied_answer(const Request& request, const Outcome& outcome, const std::string& covers,
                                         bool with_secrets) {
  answers::AppliedNamespace applied{
      .name = outcome.record.name,
      .result = outcome.created ? "created" : (outcome.changes.empty() ? "unchanged" : "changed")};
  for (const Change& change : outcome.changes) applied.changes.push_back(change.line());
  if (outcome.removes_last_owner) applied.removes_last_owner = true;
  applied.kept = outcome.kept;
  applied.shortens_history = outcome.shortens_history;
  applied.covers = covers;
  for (const Outcome::Robot& robot : outcome.robots) {
    if (with_secrets && !robot.password.empty()) applied.robots.push_back(robot_answer(request, robot));
  }
  return applied;
}

Result<std::vector<accounts::RobotRecord>> suspended_robots(catalog::Snapshot& view, const std::string& prefix) {
  std::vector<accounts::RobotRecord> found;
  const auto visit = [&](const meta::KeyValue&, accounts::RobotRecord robot) -> Result<void> {
    if (!robot.suspended) return {};
    HANSA_TRY(const Namespace record, require_namespace(view, catalog::history_group_of(robot.id)));
    if (!record.is_deleted()) found.push_back(std::move(robot));
    return {};
  };
  HANSA_RETURN_IF_ERROR(catalog::for_each_record<accounts::RobotRecord>(view, prefix, visit));
  return found;
}

}  // namespace

api::Reply<answers::Namespace> create_namespace(const Request& request, const requests::NewNamespace& sent) {
  HANSA_CO_TRY(Edit edit, parse_creation(sent));
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.catalog.barrier());
  const DeclaredRobots declared = add_secrets(request.ports.random, {&edit, 1});
  HANSA_CO_RETURN_IF_ERROR(co_await check_entry(request, edit, declared));
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.directory.announce());
  HANSA_CO_TRY(const Outcome outcome, co_await commit_edit(request, edit));
  co_return namespace_answer(request, outcome.record, auth::Role::owner);
}

api::Reply<answers::AppliedNamespaces> apply_namespaces(const Request& request,
                                                        const requests::NamespaceApplication& sent) {
  HANSA_CO_TRY(Application all, parse_application(sent));
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.catalog.barrier());
  const DeclaredRobots declared = add_secrets(request.ports.random, all.edits);
  std::vector<Preview> previews;
  bool creates = false;
  for (Edit& edit : all.edits) {
    Result<Preview> preview = co_await check_entry(request, edit, declared);
    if (!preview) co_return in_application(std::move(preview).error(), previews.size(), edit.name);
    creates = creates || preview->outcome.created;
    previews.push_back(*std::move(preview));
  }
  if (creates && !all.dry_run) HANSA_CO_RETURN_IF_ERROR(co_await request.ports.directory.announce());
  answers::AppliedNamespaces answer;
  for (std::size_t i = 0; i < all.edits.size(); ++i) {
    Result<Outcome> outcome = std::move(previews[i].outcome);
    if (!all.dry_run) outcome = co_await commit_edit(request, all.edits[i]);
    if (!outcome) {
      Error error = in_application(std::move(outcome).error(), i, all.edits[i].name);
      if (i == 0) co_return error;
      // After the first commit a failure is part of the answer, because the caller needs the secrets of new robots.
      answer.error = error.message;
      break;
    }
    answer.namespaces.push_back(applied_answer(request, *outcome, previews[i].covers, !all.dry_run));
    answer.namespaces.back().warnings = previews[i].warnings;
    std::ranges::copy(previews[i].stale_members, std::back_inserter(answer.namespaces.back().kept));
  }
  co_return answer;
}

api::Reply<answers::Namespace> change_namespace(const Request& request, const requests::NamespaceChange& sent) {
  HANSA_CO_TRY(Edit edit, parse_change(sent));
  co_return co_await update_namespace(request, std::move(edit));
}

api::Reply<answers::Namespace> delete_namespace(const Request& request, const requests::NamespaceDeletion& sent) {
  Removal removal{
      .name = request.name, .version = sent.version, .author = request.caller.author(), .purge = sent.purge};
  HANSA_CO_TRY(answers::Namespace before, co_await get_namespace(request));
  HANSA_CO_TRY(const std::int64_t deleted_ms,
               co_await close_namespace(request.ports.catalog, request.ports.history, std::move(removal)));
  audit(request, request.name,
        {'-', "namespace_deleted", "namespace " + request.name, deleted_ms == 0 ? "permanently" : ""});
  before.deleted_at = deleted_ms == 0 ? "" : accounts::format_time(deleted_ms);
  co_return before;
}

api::Reply<answers::Namespace> set_member(const Request& request, const requests::NamespaceMemberChange& sent) {
  HANSA_CO_TRY(Edit edit, parse_member(sent));
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.catalog.barrier());
  HANSA_CO_RETURN_IF_ERROR(check_not_stale(request, edit.members[0]));
  co_return co_await update_namespace(request, std::move(edit));
}

api::Reply<answers::Namespace> remove_member(const Request& request, const requests::NamespaceMemberRemoval& sent) {
  HANSA_CO_TRY(Edit edit, parse_removed_member(sent));
  co_return co_await update_namespace(request, std::move(edit));
}

api::Reply<answers::Robot> create_robot(const Request& request, const requests::NewRobot& sent) {
  HANSA_CO_TRY(RobotEdit robot, parse_new_robot(sent));
  co_return co_await update_robot(request, std::move(robot));
}

api::Reply<answers::Robot> change_robot(const Request& request, const requests::RobotChange& sent) {
  HANSA_CO_TRY(RobotEdit robot, parse_robot_change(sent));
  // Only the local operator may resume a robot: restoring a backup can revive a removed owner, who must not reactivate
  // old secrets.
  robot.resumes = request.caller.is_local_operator() && robot.disabled == false;
  co_return co_await update_robot(request, std::move(robot));
}

api::Reply<answers::Robot> rotate_robot(const Request& request, const requests::RobotRotation& sent) {
  HANSA_CO_TRY(RobotEdit robot, parse_rotation(sent));
  co_return co_await update_robot(request, std::move(robot));
}

api::Reply<answers::Robot> revoke_old_secrets(const Request& request, const requests::OneRobot& sent) {
  RobotEdit robot{.kind = RobotEdit::Kind::revoke_old, .name = sent.name};
  co_return co_await update_robot(request, std::move(robot));
}

api::Reply<answers::Robot> delete_robot(const Request& request, const requests::OneRobot& sent) {
  RobotEdit robot{.kind = RobotEdit::Kind::remove, .name = sent.name};
  co_return co_await update_robot(request, std::move(robot));
}

api::Reply<answers::ResumedRobots> resume_robots(const Request& request, const requests::RobotResumption& sent) {
  const std::string& name = sent.name_space;
  const std::string prefix = name.empty() ? std::string(accounts::keys::robot_prefix) : keys::robots_of(name);
  auto read = [&](catalog::Snapshot& view) { return suspended_robots(view, prefix); };
  HANSA_CO_TRY(const auto robots,
               co_await request.ports.catalog.read(catalog::Freshness::current, io::Pool::query, read));
  std::vector<std::string> resumed;
  for (const accounts::RobotRecord& robot : robots) {
    const Edit edit{.name = robot.id.substr(0, robot.id.find('/')),
                    .robots = {{.name = short_name_of(robot), .resumes = true}}};
    HANSA_CO_RETURN_IF_ERROR(co_await commit_edit(request, edit));
    resumed.push_back(user_name_of(robot));
  }
  co_return answers::ResumedRobots{.resumed = std::move(resumed)};
}

api::Reply<answers::DescribedRepository> describe_repository(const Request& request,
                                                             const requests::RepositoryDescription& sent) {
  const Caller& caller = request.caller;
  HANSA_CO_TRY(const DescriptionEdit edit, parse_description(sent));
  // The caller needs the rights to overwrite and to delete, as a maintainer has them. The check uses rights and not the
  // role, so that a key with such scopes passes too.
  const bool in_namespace =
      caller.is_local_operator() || caller.admission().access.policy()->has_namespace(request.name);
  if (!in_namespace || !caller.may(auth::Action::update, edit.repository) ||
      !caller.may(auth::Action::remove, edit.repository)) {
    HANSA_CO_RETURN_IF_ERROR(check_visible(request));
    co_return make_error(ErrorCode::denied, Subject::request, "only a maintainer may describe a repository");
  }
  Description result;
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_RETURN_IF_ERROR(require_namespace(planning.view, request.name));
    return plan_describe(planning, edit, caller.author(), result);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.catalog.barrier());
  HANSA_CO_TRY(const auto done, co_await request.ports.catalog.submit(std::move(planner), catalog::Weight::heavy));
  if (done.changed) audit(request, edit.repository.text(), {'~', "repository_described", "description", edit.text});
  co_return repository_answer(edit.repository, result);
}

}  // namespace hansa::namespaces
