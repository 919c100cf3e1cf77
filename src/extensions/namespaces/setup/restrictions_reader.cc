#include "extensions/namespaces/setup/restrictions_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/request.h"
#include "host/cli/values.h"
#include "host/config/retention.h"

namespace hansa::config {
namespace {

constexpr std::string_view retention_path = "storage.retention.policies";
constexpr std::string_view rules_path = "extensions.policy.rules";

Error bad_restriction(const std::string& field, const std::string& problem) {
  return field_error(ErrorCode::invalid, field, problem);
}

// Turns "storage.retention.policies[0].x: problem" into an error about "retention[0].x".
Error restriction_error_of(std::string message) {
  if (message.starts_with(retention_path)) message.replace(0, retention_path.size(), "retention");
  if (message.starts_with(rules_path)) message.replace(0, rules_path.size(), "rules");
  const std::size_t end = message.find(": ");
  return bad_restriction(message.substr(0, end), end == std::string::npos ? "is invalid" : message.substr(end + 2));
}

Result<std::uint64_t> read_namespace_quota(const Json& quota) {
  if (quota.is_null()) return 0;
  if (!quota.is_object()) return bad_restriction("quota", "must be an object with maxBytes");
  for (const auto& member : quota.items()) {
    if (member.key() != "maxBytes") return bad_restriction("quota." + member.key(), "is unknown; use maxBytes");
  }
  const std::uint64_t bytes = json_number(quota, "maxBytes");
  if (bytes == 0) return bad_restriction("quota.maxBytes", "must be a positive integer; omit quota for no limit");
  return bytes;
}

// Counts and checks the patterns below `value` before any is compiled, and makes those of repositories absolute.
class PatternRewriter {
 public:
  PatternRewriter(std::string_view name, Problems& problems) : name_(name), problems_(problems) {}

  void rewrite_entries(Value& list, std::string_view path) {
    if (list.items.size() > max_namespace_rules) {
      problems_.error(path, fmt::format("may have at most {} entries", max_namespace_rules));
    }
    for (std::size_t i = 0; i < list.items.size(); ++i) {
      Value& entry = list.items[i];
      const std::string at = fmt::format("{}[{}]", path, i);
      if (entry.find("exemptGroups") != nullptr) {
        problems_.error(at + ".exemptGroups", "is not available in a namespace; list names in exemptUsers");
      }
      if (entry.find("repositories") == nullptr) entry.fields.push_back({"repositories", all_repositories()});
      visit(entry, at);
    }
  }
  std::size_t count() const { return count_; }

 private:
  static Value all_repositories() {
    Value list{.kind = Value::Kind::list, .text = {}, .items = {}, .fields = {}};
    list.items.push_back({.kind = Value::Kind::text, .text = "**", .items = {}, .fields = {}});
    return list;
  }

  void visit(Value& value, const std::string& path) {
    for (std::size_t i = 0; i < value.items.size(); ++i) visit(value.items[i], fmt::format("{}[{}]", path, i));
    for (auto& [key, member] : value.fields) {
      const std::string at = path + "." + key;
      if (key != "repositories" && key != "patterns" && key != "immutableTags" && key != "mutableTags") {
        visit(member, at);
        continue;
      }
      for (Value& pattern : member.items) rewrite_pattern(pattern.text, at, key == "repositories");
    }
  }

  void rewrite_pattern(std::string& pattern, const std::string& at, bool of_repositories) {
    if (++count_ == max_namespace_patterns + 1) {
      problems_.error(at, fmt::format("a namespace may have at most {} patterns in all", max_namespace_patterns));
    }
    if (pattern.size() > max_namespace_pattern_bytes) {
      problems_.error(at, fmt::format("a pattern may have at most {} bytes", max_namespace_pattern_bytes));
    }
    if (!of_repositories) return;
    // Braces are refused, because one short pattern with them can stand for hundreds.
    if (pattern.contains('{')) problems_.error(at, "must not have braces; list each alternative");
    const std::string prefix = std::string(name_) + "/";
    // A pattern that can match nothing gets its own objection, which the advice below would hide.
    const auto glob = oci::Glob::compile(pattern);
    if (pattern.starts_with(prefix) && glob && glob->require_matchable()) {
      problems_.error(at, fmt::format("is relative to the namespace; write \"{}\"", pattern.substr(prefix.size())));
    }
    if (pattern.empty() || pattern == name_) {
      problems_.error(at, fmt::format("is relative to the namespace; write \".\" for the repository {}", name_));
    }
    pattern = pattern == "." ? std::string(name_) : prefix + pattern;
  }

  const std::string_view name_;
  Problems& problems_;
  std::size_t count_ = 0;
};

Value* find_for_rewrite(Value& tree, std::initializer_list<std::string_view> path) {
  Value* value = &tree;
  for (const std::string_view key : path) {
    const auto found = std::ranges::find(value->fields, key, &Value::Field::name);
    if (found == value->fields.end()) return nullptr;
    value = &found->value;
  }
  return value;
}

// Owners write durations as for history.keepContentFor. In a configuration file, a bare number means nanoseconds.
// `value` is no deeper than a request may be.
void rewrite_durations(Value& value, const std::string& path, Problems& problems) {
  for (std::size_t i = 0; i < value.items.size(); ++i) {
    rewrite_durations(value.items[i], fmt::format("{}[{}]", path, i), problems);
  }
  for (auto& [key, member] : value.fields) {
    const std::string at = path.empty() ? key : path + "." + key;
    rewrite_durations(member, at, problems);
    const std::string name = lower(key);
    if (!member.scalar() || (!name.ends_with("within") && name != "scanwait" && name != "readback")) continue;
    const auto duration = cli::parse_duration(member.text);
    if (!duration) problems.error(at, "must be a duration with a unit, such as 30d or 12h");
    member.kind = Value::Kind::text;
    member.text = format_duration(duration.value_or(io::Duration()));
  }
}

// Returns the part of a configuration file that has the same meaning as the document.
Result<Value> as_configuration(const Json& document, Problems& problems) {
  const Json& retention = json_member(document, "retention");
  const Json& rules = json_member(document, "rules");
  if (!retention.is_null() && !retention.is_array()) return bad_restriction("retention", "must be a list of policies");
  if (!rules.is_null() && !rules.is_array()) return bad_restriction("rules", "must be a list of rules");
  Json file = Json::object();
  if (!retention.is_null()) file["storage"]["retention"]["policies"] = retention;
  if (!rules.is_null()) file["extensions"]["policy"]["rules"] = rules;
  const char* const field = retention.is_null() ? "rules" : "retention";
  const std::string text = format_json(file);
  if (text.size() > max_restrictions_bytes) {
    return bad_restriction(field, fmt::format("retention and rules may have at most {} bytes", max_restrictions_bytes));
  }
  auto parsed = parse_json(text);
  if (!parsed) return bad_restriction(field, parsed.error().message);
  rewrite_durations(*parsed, "", problems);
  return check(*parsed, key_schema(), problems);
}

}  // namespace

Result<namespaces::Restrictions> read_restrictions(PolicyEvidence evidence, std::string_view name,
                                                   const Json& document) {
  policy::Settings settings;
  HANSA_TRY(settings.max_namespace_bytes, read_namespace_quota(json_member(document, "quota")));
  Problems problems;
  HANSA_TRY(Value tree, as_configuration(document, problems));
  PatternRewriter rewriter(name, problems);
  if (Value* list = find_for_rewrite(tree, {"storage", "retention", "policies"})) {
    rewriter.rewrite_entries(*list, retention_path);
  }
  if (Value* list = find_for_rewrite(tree, {"extensions", "policy", "rules"}))
    rewriter.rewrite_entries(*list, rules_path);
  if (!problems.errors.empty()) return restriction_error_of(problems.errors.front());
  // A warning about a key is an error here, because a key that this version ignores may be a rule that keeps images.
  if (!problems.warnings.empty()) return restriction_error_of(problems.warnings.front());

  const Keys file(tree, problems);
  namespaces::Restrictions restrictions{
      .policy = nullptr, .retention = read_retention_rules(file.at("storage.retention")), .patterns = rewriter.count()};
  for (const Keys& entry : file.at(rules_path).entries()) {
    settings.rules.push_back(read_policy_rule(entry, evidence));
  }
  if (!problems.errors.empty()) return restriction_error_of(problems.errors.front());
  warn_about_hidden_rules(restrictions.retention, "retention", problems);
  if (!problems.warnings.empty()) restrictions.objection = restriction_error_of(problems.warnings.front());
  Problems accepted;
  warn_about_unnamed_kinds(restrictions.retention, "retention", accepted);
  restrictions.warnings = std::move(accepted.warnings);
  if (settings.max_namespace_bytes != 0 || !settings.rules.empty()) {
    restrictions.policy = std::make_shared<const policy::Settings>(std::move(settings));
  }
  return restrictions;
}

}  // namespace hansa::config
