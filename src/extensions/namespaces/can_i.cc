#include "extensions/namespaces/can_i.h"

#include <algorithm>
#include <array>
#include <utility>

#include "registry/auth/admission.h"

namespace hansa::namespaces {
namespace {

struct Question {
  auth::Action action;
  oci::RepositoryName repository;
  std::optional<oci::Tag> tag = {};
  std::string user = {};  // Empty if the caller asks about itself.
  std::string source = {};
};

auth::Action action_named(std::string_view name) {
  if (name == "pull") return auth::Action::read;
  if (name == "push") return auth::Action::create;
  return name == "overwrite" ? auth::Action::update : auth::Action::remove;
}

std::string_view rule_name(auth::Explanation::Rule rule) {
  using Rule = auth::Explanation::Rule;
  switch (rule) {
    case Rule::none: break;
    case Rule::role: return "role";
    case Rule::visibility: return "public";
    case Rule::administrator: return "administrator";
    case Rule::pattern: return "pattern";
    case Rule::scope: return "scope";
    case Rule::open: return "open";
  }
  return "none";
}

answers::AccessDecision decision_answer(const auth::Access& access, auth::Action action,
                                        const oci::RepositoryName& repository, bool sees_everything) {
  using enum auth::Action;
  auth::Explanation why = access.policy()->explain(access.identity(), action, repository);
  const bool has_a_right = std::ranges::any_of(std::array{read, create, update, remove},
                                               [&](auth::Action one) { return access.may(one, repository); });
  // A caller without any right gets one fixed explanation, so that it cannot tell a private namespace from any other
  // name.
  if (!sees_everything && !has_a_right && why.rule != auth::Explanation::Rule::scope) {
    why = {.text = "no role and no rule gives you any right in this repository"};
  }
  if (why.text.empty()) why.text = "the token server decides";
  return {.allowed = access.may(action, repository), .rule = std::string(rule_name(why.rule)), .explanation = why.text};
}

answers::AccessDecision refusal_answer(const std::string& reason, const char* rule = "none") {
  return {.allowed = false, .rule = rule, .explanation = reason};
}

Result<Question> parse_question(const requests::AccessQuestion& sent) {
  const std::string& text = sent.repository;
  const std::size_t colon = text.find(':');
  const auto repository = oci::RepositoryName::parse(text.substr(0, colon));
  if (!repository) return invalid_field("repository", repository.error().message);
  Question question{
      .action = action_named(sent.action), .repository = *repository, .user = sent.user, .source = sent.source};
  if (colon == std::string::npos) return question;
  const auto tag = oci::Tag::parse(text.substr(colon + 1));
  if (!tag) return field_error(ErrorCode::invalid, "repository", tag.error().message);
  question.tag = *tag;
  return question;
}

// Returns the refusal that the action would get from the registry's mode or from the repository's kind, if any.
api::Reply<std::optional<answers::AccessDecision>> refusal_by_state(const Request& request, const Question& question,
                                                                    const auth::Access& access) {
  catalog::Catalog& catalog = request.ports.catalog;
  const bool is_pull = question.action == auth::Action::read;
  const auto read_mode = [&catalog](catalog::Snapshot& view) { return catalog.mode().in(view); };
  if (!is_pull) HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  HANSA_CO_TRY(const catalog::Mode mode, catalog.read(read_mode));
  const catalog::Modes needed = is_pull ? catalog::modes::serving : catalog::modes::writable;
  if (!needed.contains(mode)) co_return refusal_answer(catalog::refusal_in(mode, needed).message, "mode");
  if (is_pull || question.action == auth::Action::remove) co_return std::nullopt;
  const Result<void> admitted = co_await request.registry.admit_push(access, question.repository);
  if (admitted) co_return std::nullopt;
  if (admitted.error().code != ErrorCode::denied) co_return admitted.error();
  co_return refusal_answer(admitted.error().message, "cache");
}

// The kind and the tag are looked up only if the action is allowed, so that an outsider learns nothing about them.
api::Reply<answers::AccessDecision> decide(const Request& request, const Question& question, const auth::Access& access,
                                           bool sees_everything) {
  const Ports& ports = request.ports;
  const oci::RepositoryName& repository = question.repository;
  auth::Action action = question.action;
  if (access.may(action, repository)) {
    HANSA_CO_TRY(const auto refusal, co_await refusal_by_state(request, question, access));
    if (refusal) co_return *refusal;
  }
  if (question.tag && action != auth::Action::read && access.may(action, repository)) {
    auto read_tag = [&](catalog::Snapshot& view) { return view.tag(repository, *question.tag); };
    HANSA_CO_TRY(const auto current,
                 co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read_tag)));
    if (current && action == auth::Action::create) action = auth::Action::update;  // The push would move the tag.
    const auto& is_immutable = ports.maintenance.is_immutable;
    if (action != auth::Action::create && is_immutable &&
        is_immutable(repository, *question.tag, current ? current->manifest.digest : oci::Digest())) {
      co_return refusal_answer("the tag " + repository.text() + ":" + question.tag->text() + " is immutable",
                               "immutable");
    }
  }
  co_return decision_answer(access, action, repository, sees_everything);
}

Error may_not_ask() {
  return field_error(ErrorCode::denied, "as",
                     "only administrators may ask about anyone; an owner may ask about the members and robots of the "
                     "repository's namespace");
}

// Decides as if `user` had sent this request. An owner gets the same refusal for an outsider and for an unknown name.
api::Reply<answers::AccessDecision> decide_as(const Request& request, const Question& question) {
  const std::string& user = question.user;
  const bool is_admin = request.caller.is_admin();
  const std::string_view name_space = auth::namespace_of(question.repository);
  if (request.caller.role_in(name_space) != auth::Role::owner) co_return may_not_ask();
  const auto configured = request.ports.configured();
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.catalog.barrier());
  HANSA_CO_TRY(const auto current, co_await request.ports.directory.current(std::nullopt));
  const auth::NamespaceRules* const rules = current.table ? current.table->find(name_space) : nullptr;
  const auto is_member = [&](const auth::Login& one) {
    return rules != nullptr && configured->role_of(one, *rules) != auth::Role::none;
  };
  auth::Login login;
  if (const std::string_view home = auth::namespace_of_robot(user); !home.empty()) {
    HANSA_CO_TRY(const auto robot, request.ports.catalog.read(find_robot, user));
    if (robot) login = login_of(*robot);
    if (!is_admin && home != name_space && !(robot && is_member(login))) co_return may_not_ask();
    if (!robot) co_return field_error(ErrorCode::invalid, "as", "there is no such robot, or its namespace is deleted");
    if (robot->disabled || robot->suspended || robot->expired_at(io::unix_ms(request.ports.catalog.wall_time())))
      co_return refusal_answer("this robot cannot log in; it is disabled, suspended or expired");
  } else {
    const std::string field = "as";
    const std::string source_field = "source";
    auto found = co_await configured->people.find(user, question.source, field, source_field);
    if (!found) co_return !is_admin && field_of(found.error()) == field ? may_not_ask() : found.error();
    login = *std::move(found);
    if (!is_admin && !is_member(login)) co_return may_not_ask();
    HANSA_CO_TRY(const std::string refusal, configured->people.refusal_of(login));
    if (!refusal.empty()) co_return refusal_answer(refusal);
  }
  const auth::Admission admitted =
      auth::admit(configured->logins, request.caller.credentials(), std::move(login), current.table);
  co_return co_await decide(request, question, admitted.access, true);
}

}  // namespace

api::Reply<answers::AccessDecision> can_i(const Request& request, const requests::AccessQuestion& sent) {
  HANSA_CO_TRY(const Question question, parse_question(sent));
  const Caller& caller = request.caller;
  if (question.user.empty() && !caller.is_local_operator()) {
    co_return co_await decide(request, question, caller.admission().access, caller.is_admin());
  }
  if (question.user.empty()) co_return field_error(ErrorCode::invalid, "as", "must name a user or a robot");
  co_return co_await decide_as(request, question);
}

}  // namespace hansa::namespaces
