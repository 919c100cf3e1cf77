#include "extensions/accounts/scopes.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

namespace hansa::accounts {
namespace {

constexpr std::string_view repository_scope_prefix = "repository:";

std::optional<auth::ActionSet> parse_scope_actions(std::string_view text) {
  auth::ActionSet actions;
  for (const auto part : std::views::split(text, ',')) {
    const std::string_view name(part);
    const bool all = name == "*";
    if (!all && name != "pull" && name != "push" && name != "delete") return std::nullopt;
    if (all || name == "pull") actions.add(auth::Action::read);
    if (all || name == "delete") actions.add(auth::Action::remove);
    if (all || name == "push") {
      actions.add(auth::Action::create);
      actions.add(auth::Action::update);
    }
  }
  return actions.empty() ? std::nullopt : std::optional(actions);
}

Error bad_scope(std::string_view scope, std::string_view problem) {
  return make_error(ErrorCode::invalid, Subject::request,
                    "the scope \"" + std::string(scope) + "\" is invalid: " + std::string(problem));
}

}  // namespace

Result<void> ScopePolicy::add(std::string_view scope) {
  if (scope == "admin" || scope == "metrics") {
    (scope == "admin" ? admin_ : metrics_) = true;
    return {};
  }
  const std::size_t colon = scope.rfind(':');
  if (!scope.starts_with(repository_scope_prefix) || colon <= repository_scope_prefix.size()) {
    return bad_scope(scope, "use admin, metrics or repository:PATTERN:ACTIONS, such as repository:team/**:pull,push");
  }
  const auto actions = parse_scope_actions(scope.substr(colon + 1));
  if (!actions) return bad_scope(scope, "the actions are pull, push, delete and *, separated by commas");
  const std::string_view text = scope.substr(0, colon).substr(repository_scope_prefix.size());
  // Braces multiply the size of a compiled pattern, and any user can create keys.
  if (text.contains('{')) return bad_scope(scope, "braces are not supported; use one scope for each alternative");
  auto pattern = oci::Glob::compile(text);
  if (!pattern) return bad_scope(scope, pattern.error().message);
  rules_.push_back({*std::move(pattern), *actions});
  return {};
}

Result<void> ScopePolicy::check(const std::vector<std::string>& scopes) {
  std::size_t bytes = 0;
  for (const std::string& scope : scopes) bytes += scope.size();
  if (scopes.size() > max_scopes || bytes > max_scope_bytes) {
    return make_error(ErrorCode::invalid, Subject::request,
                      fmt::format("there may be at most {} scopes of {} bytes in all", max_scopes, max_scope_bytes));
  }
  ScopePolicy policy;
  for (const std::string& scope : scopes) {
    HANSA_RETURN_IF_ERROR(policy.add(scope));
    if (!scope.starts_with(repository_scope_prefix)) continue;
    const Result<void> matchable = policy.rules_.back().pattern.require_matchable();
    if (!matchable) return bad_scope(scope, matchable.error().message);
  }
  return {};
}

std::shared_ptr<const ScopePolicy> ScopePolicy::of_stored(const std::vector<std::string>& scopes) {
  if (scopes.empty()) return nullptr;
  auto policy = std::make_shared<ScopePolicy>();
  for (const std::string& scope : scopes) static_cast<void>(policy->add(scope));
  return policy;
}

bool ScopePolicy::allows(const auth::Identity&, auth::Action action, const oci::RepositoryName& repository) const {
  return std::ranges::any_of(
      rules_, [&](const Rule& rule) { return rule.actions.has(action) && rule.pattern.matches(repository.text()); });
}

bool ScopePolicy::reads_everything(const auth::Identity&) const {
  return std::ranges::any_of(
      rules_, [](const Rule& rule) { return rule.actions.has(auth::Action::read) && rule.pattern.text() == "**"; });
}

std::string ScopePolicy::read_set_key(const auth::Identity&) const {
  std::string key = "scopes";
  for (const Rule& rule : rules_) {
    if (!rule.actions.has(auth::Action::read)) continue;
    key += fmt::format(" {}:{}", rule.pattern.text().size(), rule.pattern.text());
  }
  return key;
}

}  // namespace hansa::accounts
