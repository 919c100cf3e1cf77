// `hansa namespaces` manages namespaces and their members, and `hansa can-i` explains a decision.
#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/strings.h"
#include "extensions/namespaces/operations.h"
#include "extensions/namespaces/setup/commands.h"
#include "extensions/namespaces/setup/team_files.h"

namespace hansa::cli {
namespace {

constexpr const char* namespaces_help =
    R"(Retention and rules are set with hansa apply. See docs/how-to/set-up-a-team.md.

Examples:
  hansa namespaces create team --quota 100GiB --registry registry.example.org
  hansa namespaces add-member team --user ann --role owner --registry registry.example.org
  hansa namespaces add-member team --group dev --source ldap --role writer config.json
  hansa namespaces export team > team.yaml)";

constexpr const char* can_i_help = R"(The exit code is 0 if the action is allowed. The answer considers the rights,
the read-only switch, the role of the site, and whether the repository is a cache. With a tag, it also
considers whether that tag exists and is immutable. Pull rules and quotas may still refuse a request.
Administrators may ask about anyone, and owners about their members and robots. On a node, --as is needed.)";

void print_namespace_warnings(const answers::Namespace& name_space) {
  if (!name_space.deleted_at.empty()) {
    print_line(
        fmt::format("The deleted namespace stays closed for the minimum time of the history. `hansa namespaces "
                    "restore {0}` brings it back, and `hansa namespaces delete {0} --purge` removes it now.",
                    name_space.name));
  }
  for (const std::string& warning : name_space.warnings) print_line("warning: " + warning);
}

void print_namespace_members(const answers::Namespace& name_space) {
  if (name_space.members) {
    std::vector<answers::NamespaceMember> members = *name_space.members;
    for (answers::NamespaceMember& member : members) {
      if (!member.issuer.empty()) member.source += ":" + member.issuer;
    }
    print_table(json_of(members), {{"USER", &answers::NamespaceMember::user},
                                   {"GROUP", &answers::NamespaceMember::group},
                                   {"SOURCE", &answers::NamespaceMember::source},
                                   {"ROLE", &answers::NamespaceMember::role},
                                   {"PENDING", &answers::NamespaceMember::pending},
                                   {"STALE", &answers::NamespaceMember::stale},
                                   {"SUSPENDED", &answers::NamespaceMember::suspended}});
  }
  print_namespace_warnings(name_space);
}

// Returns a rule or a policy as text such as "keepTags (patterns ^v) (pushedWithin 30d), repositories app".
std::string restriction_text(const Json& value) {
  if (!value.is_structured() || value.empty()) return value.is_object() ? "defaults" : plain_cell(value);
  std::string text;
  for (const auto& item : value.items()) {
    std::string part = restriction_text(item.value());
    if (item.value().is_object()) part = "(" + part + ")";
    strings::append_item(text, value.is_object() ? ", " : " ", value.is_object() ? item.key() + " " + part : part);
  }
  return text;
}

void print_namespace(const answers::Namespace& name_space) {
  print_labelled(json_of(name_space), {{"name", &answers::Namespace::name},
                                       {"visibility", &answers::Namespace::visibility},
                                       {"description", &answers::Namespace::description},
                                       {"your role", &answers::Namespace::role}});
  if (!name_space.members) return;  // Only members see the rest.
  if (!name_space.managed_by.empty()) print_line("managed by: " + name_space.managed_by);
  const auto kept_for = name_space.history ? parse_duration(name_space.history->keep_content_for) : std::nullopt;
  if (kept_for) print_line("history: keeps content for " + format_duration(*kept_for));
  const std::uint64_t quota = read_answer<answers::NamespaceQuota>(name_space.quota).max_bytes.value_or(0);
  print_line("quota: " + (quota == 0 ? "none" : format_size(quota)));
  for (const Json& entry : name_space.retention) print_line("retention: " + restriction_text(entry));
  for (const Json& entry : name_space.rules) print_line("rule: " + restriction_text(entry));
  print_line();
  if (name_space.space) print_space(*name_space.space, SpaceAdvice::near_a_limit);
  print_line();
  print_namespace_members(name_space);
}

// Returns a function that prints "DONE NAME".
auto namespace_change_printer(const char* done) {
  return [done](const answers::Namespace& answer) {
    print_line(fmt::format("{} {}", done, answer.name));
    print_namespace_warnings(answer);
  };
}

// Creates or updates a namespace.
template <class Operation>
Result<void> send_namespace_settings(Call& call, const Operation& operation, const char* done) {
  HANSA_TRY(auto sent, call.request<typename Operation::Request>());
  requests::NamespaceSettings& settings = sent.settings;
  for (const std::string visibility : {"public", "internal", "private"}) {
    if (call.has("--" + visibility)) settings.visibility = visibility;
  }
  if (call.has("--keep-content-for")) settings.history = requests::NamespaceHistory{call.text("--keep-content-for")};
  if (const auto bytes = call.number("--quota")) settings.quota.emplace(json_of(answers::NamespaceQuota{bytes}));
  return call.perform(operation, sent, namespace_change_printer(done));
}

void print_namespace_list(bool with_member, const answers::NamespacePage& page) {
  const bool with_deleted =
      std::ranges::any_of(page.namespaces, [](const auto& one) { return !one.deleted_at.empty(); });
  Rows rows;
  const auto add = [&](std::vector<std::string> row, const std::string& member_role, const std::string& deleted_at) {
    if (with_member) row.insert(row.begin() + 1, member_role);
    if (with_deleted) row.insert(row.end() - 1, deleted_at.empty() ? "-" : deleted_at);
    rows.push_back(std::move(row));
  };
  add({"NAME", "VISIBILITY", "YOUR ROLE", "IMAGES", "HISTORY", "DESCRIPTION"}, "ROLE", "DELETED");
  for (const answers::ListedNamespace& one : page.namespaces) {
    const SpaceCells cells = one.space ? space_cells(*one.space) : SpaceCells();
    add({one.name, one.visibility, one.role, cells.images, cells.history, one.description}, one.member_role,
        one.deleted_at);
  }
  print_line(format_rows(rows));
}

Result<void> list_namespaces(Call& call) {
  const FieldName list = &answers::NamespacePage::namespaces;
  HANSA_TRY(const auto filter, call.request<requests::NamespacePage>());
  HANSA_TRY(const Json all, call.collect(request_for(operations::list_namespaces, filter), list));
  call.print({{list.text, all}},
             printer_of<answers::NamespacePage>(std::bind_front(print_namespace_list, call.has("--member"))));
  return {};
}

Result<requests::RetentionProposal> proposed_retention(const Call& call) {
  requests::RetentionProposal proposal{.name_space = call.text("NAME")};
  if (!call.has("--file")) return proposal;
  HANSA_TRY(const auto entries, read_team_files(call.texts("--file")));
  for (const TeamEntry& entry : entries) {
    if (json_string(entry.fields, "name") != call.text("NAME")) continue;
    proposal.retention.emplace(json_member(entry.fields, json_name(&requests::NamespaceSettings::retention)));
    return proposal;
  }
  return make_error(ErrorCode::invalid, call.text("--file") + ": has no namespace \"" + call.text("NAME") + "\"");
}

Result<void> preview_namespace_retention(Call& call) {
  HANSA_TRY(const auto proposal, proposed_retention(call));
  return call.perform(operations::preview_retention, proposal, [](const answers::RetentionPreview& preview) {
    const Json tags = json_of(preview.tags);
    if (!tags.empty())
      print_table(tags, {{"REPOSITORY", &answers::ExpiringTag::repository},
                         {"TAG", &answers::ExpiringTag::tag},
                         {"REASON", &answers::ExpiringTag::reason}});
    print_line(fmt::format("tags to remove: {}{}; tags to keep: {}", preview.removed,
                           preview.truncated ? " (not all are listed)" : "", preview.kept));
    for (const std::string& warning : preview.warnings) print_line("warning: " + warning);
    if (!preview.enforced) {
      print_line("warning: nothing is removed while storage.gc is false or storage.retention.dryRun is true");
    }
  });
}

Result<void> describe_repository(Call& call) {
  HANSA_TRY(auto sent, call.request<requests::RepositoryDescription>());
  sent.name_space = auth::namespace_of(sent.repository);
  return call.perform(operations::describe_repository, sent, "described " + sent.repository.text());
}

Result<void> list_namespace_repositories(Call& call) {
  return call.list(request_for(operations::list_namespace_repositories, {.name_space = call.text("NAME")}),
                   &answers::RepositoryPage::repositories,
                   {{"NAME", &answers::DescribedRepository::name},
                    {"SIZE", &answers::DescribedRepository::bytes, size_cell},
                    {"MANIFESTS", &answers::DescribedRepository::manifests},
                    {"CACHE OF", &answers::DescribedRepository::cache_of},
                    {"DESCRIPTION", &answers::DescribedRepository::description}});
}

Result<void> run_can_i(Call& call) {
  HANSA_RETURN_IF_ERROR(call.check_no_host("REPOSITORY"));
  HANSA_TRY(const auto question, call.request<requests::AccessQuestion>());
  HANSA_TRY(const Json answer, call.send(request_for(operations::can_i, question)));
  HANSA_TRY(const auto decision, checked_answer<answers::AccessDecision>(answer));
  call.print(answer, (decision.allowed ? "yes: " : "no: ") + decision.explanation);
  if (!decision.allowed) call.set_exit_code(command_failed);
  return {};
}

void add_namespace_verbs(Command& command, const Option& name) {
  const Options settings = {
      flag("--public", "Allow everyone to pull, even without a login"),
      flag("--private", "Allow only members to pull").excludes("--public"),
      flag("--internal", "Allow all users and robots to pull after a login").excludes("--public").excludes("--private"),
      text_option("--description", "TEXT", "The purpose of the namespace")
          .may_be_empty()
          .field(&requests::NamespaceSettings::description),
      duration_option("--keep-content-for", "How long replaced images can be restored"),
      size_option("--quota", "The limit of all its repositories, such as 100GiB, or none")
          .or_word("none")
          .field(&requests::NamespaceSettings::quota)};
  command.verb("list", "List the namespaces that you may see")
      .with({text_option("--member", "USER", "List those in which this user or robot has a role")
                 .field(&requests::NamespacePage::member),
             text_option("--source", "SOURCE", "The source of that user").field(&requests::NamespacePage::source)})
      .anywhere(list_namespaces);
  command.verb("show", "Show a namespace", {name}).anywhere([](Call& call) {
    return call.perform(operations::get_namespace, print_namespace);
  });
  command.verb("export", "Print namespaces with their members and robots as a file for hansa apply")
      .with({argument("NAME", "Name of the namespace; without it, all that you own").optional()})
      .anywhere(export_namespaces);
  command.verb("create", "Create a namespace", {Option(name).field(&requests::NewNamespace::name)})
      .with(settings)
      .with({flag("--confirm", "Take over existing repositories, patterns and mirror destinations")
                 .field(&requests::NewNamespace::confirm)})
      .anywhere([](Call& call) { return send_namespace_settings(call, operations::create_namespace, "created"); });
  Options changes = settings;
  changes.push_back(text_option("--managed-by", "TEXT", "The file that manages it; empty if none does any more")
                        .may_be_empty()
                        .field(&requests::NamespaceSettings::managed_by));
  command.verb("update", "Change the settings of a namespace", {name})
      .at_least_one_of(changes)
      .anywhere([](Call& call) { return send_namespace_settings(call, operations::change_namespace, "updated"); });
  command.verb("delete", "Delete a namespace, which stays restorable for the minimum time of the history")
      .with({name, flag("--purge", "Remove it at once, with its robots and its history")
                       .field(&requests::NamespaceDeletion::purge)})
      .anywhere(
          [](Call& call) { return call.perform(operations::delete_namespace, namespace_change_printer("deleted")); });
  command.verb("restore", "Restore a deleted namespace with its members, robots and history", {name})
      .anywhere([](Call& call) {
        return call.perform(operations::change_namespace, {.name_space = call.text("NAME"), .deleted = false},
                            namespace_change_printer("restored"));
      });
  command.verb("preview-retention", "List the tags that retention would remove now", {name})
      .with({text_option("-f,--file", "PATH", "Use the policies in these files for hansa apply, not the stored ones")})
      .anywhere(preview_namespace_retention);
  command.verb("repositories", "List the repositories with their sizes and descriptions", {name})
      .anywhere(list_namespace_repositories);
  command.verb("describe", "Set the description of a repository")
      .with({argument("REPOSITORY", "Full name of the repository").field(&requests::RepositoryDescription::repository),
             argument("TEXT", "The description").may_be_empty().field(&requests::RepositoryDescription::description)})
      .anywhere(describe_repository);
}

void add_namespace_member_verbs(Command& command, const Option& name) {
  const Options who = {
      text_option("--user", "NAME", "Name of a user, or robot/NAMESPACE/NAME").field(&requests::MemberName::user),
      text_option("--group", "NAME", "Name of a group").field(&requests::MemberName::group)};
  const Options common = {
      name,
      text_option("--source", "SOURCE",
                  "local, htpasswd, ldap, openid:PROVIDER, certificate, workload[:ISSUER] or file")
          .field(&requests::MemberName::source),
      flag("--confirm", "Continue even if no owner remains").field(&requests::NamespaceMemberChange::confirm)};
  command.verb("members", "List the members", {name}).anywhere([](Call& call) {
    return call.perform(operations::get_namespace, print_namespace_members);
  });
  command.verb("add-member", "Add a member, or change its role", common)
      .exactly_one_of(who)
      .with({text_option("--role", "ROLE", "reader, writer, maintainer or owner")
                 .required()
                 .field(&answers::MemberRequest::role)})
      .anywhere([](Call& call) { return call.perform(operations::set_namespace_member, print_namespace_members); });
  command.verb("remove-member", "Remove a member", common).exactly_one_of(who).anywhere([](Call& call) {
    return call.perform(operations::remove_namespace_member, print_namespace_members);
  });
}

}  // namespace

void add_namespaces_commands(Commands& commands) {
  Command& command =
      commands.add(Topic::access, "namespaces", "Manage namespaces and their members").details(namespaces_help);
  const Option name = argument("NAME", "Name of the namespace").field(&requests::NamespaceInPath::name_space);
  add_namespace_verbs(command, name);
  add_namespace_member_verbs(command, name);
  add_robots_command(commands);
  add_apply_command(commands);
  add_space_command(commands);
  commands.add(Topic::access, "can-i", "Explain which rule allows or refuses an action")
      .details(can_i_help)
      .with({argument("ACTION", "pull, push, overwrite (a tag) or delete").field(&requests::AccessQuestion::action),
             argument("REPOSITORY", "Full name of the repository, optionally with :TAG")
                 .field(&requests::AccessQuestion::repository),
             text_option("--as", "USER", "Ask about this user or robot").field(&requests::AccessQuestion::user),
             text_option("--source", "SOURCE", "The source of that user").field(&requests::AccessQuestion::source)})
      .anywhere(run_can_i);
}

}  // namespace hansa::cli
