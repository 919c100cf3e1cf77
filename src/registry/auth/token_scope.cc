#include "registry/auth/token_scope.h"

#include <algorithm>
#include <array>
#include <cstddef>

namespace hansa::auth {
namespace {

constexpr std::string_view catalog_scope = "registry:catalog:*";
constexpr std::array<std::string_view, 3> scope_actions = {"pull", "push", "delete"};

// Returns the position of `action` in scope_actions.
std::size_t scope_action_of(Action action) {
  if (action == Action::read) return 0;
  return action == Action::create || action == Action::update ? 1 : 2;
}

// Removes and returns the text before the first `separator`, or all of it.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), part.size() + 1));
  return part;
}

}  // namespace

std::string scope_for(const Resource& target) {
  if (target.kind == Resource::Kind::catalog) return std::string(catalog_scope);
  if (target.kind != Resource::Kind::repository) return {};
  const std::string_view action = scope_actions[scope_action_of(target.action)];
  // A push also reads, and some clients use the token for their first challenge for all requests.
  return "repository:" + target.repository + (action == "push" ? ":pull," : ":") + std::string(action);
}

void TokenScope::add(std::string_view list) {
  while (!list.empty()) add_one(take_until(list, ' '));
}

void TokenScope::add_one(std::string_view scope) {
  if (scope == catalog_scope) catalog_ = true;
  const std::string_view type = take_until(scope, ':');
  const std::string_view name = take_until(scope, ':');
  // docker adds a class to the type of a plugin: "repository(plugin)".
  if ((type != "repository" && !type.starts_with("repository(")) || !oci::RepositoryName::parse(name)) return;
  while (!scope.empty()) {
    const std::string_view action = take_until(scope, ',');
    for (std::size_t i = 0; i < scope_actions.size(); ++i) {
      if (action == "*" || action == scope_actions[i]) {
        repositories_[std::string(name)] |= static_cast<std::uint8_t>(1U << i);
      }
    }
  }
}

std::string TokenScope::text() const {
  std::string list(catalog_ ? catalog_scope : "");
  for (const auto& [name, actions] : repositories_) {
    list += (list.empty() ? "repository:" : " repository:") + name;
    char separator = ':';
    for (std::size_t i = 0; i < scope_actions.size(); ++i) {
      if ((actions >> i & 1U) == 0) continue;
      list += separator;
      list += scope_actions[i];
      separator = ',';
    }
  }
  return list;
}

bool TokenScope::covers(const Resource& target) const {
  if (target.kind == Resource::Kind::repository) return includes(target.repository, target.action);
  return target.kind == Resource::Kind::ping || (target.kind == Resource::Kind::catalog && catalog_);
}

bool TokenScope::allows(const Identity&, Action action, const oci::RepositoryName& repository) const {
  return includes(repository.text(), action);
}

bool TokenScope::includes(std::string_view repository, Action action) const {
  const auto found = repositories_.find(repository);
  return found != repositories_.end() && (found->second >> scope_action_of(action) & 1U) != 0;
}

}  // namespace hansa::auth
