// `hansa history` shows the activity log, restores and purges, through the admin socket of a node or the REST API.
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "base/strings.h"
#include "extensions/history/api/routes.h"
#include "extensions/history/setup/commands.h"
#include "extensions/namespaces/requests.h"
#include "extensions/users/setup/remote_registry.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr const char* history_help = R"(With --registry, a command works from any machine, with the login that docker
stored. Otherwise it asks the server on this machine and needs no login. A TIME is like 2026-01-31T14:30:00Z, or like
90m or 2d for that long ago.

Examples:
  hansa history log --repository team/web --tag prod --registry registry.example.org
  hansa history restore team/web:prod config.json                    Undo the last change of a tag
  hansa history restore team --namespace --to 2h --dry-run config.json
  hansa history purge team/web@sha256:4f2a... config.json            Stop keeping an image or a layer
  hansa history purge --namespace team config.json                   Free all that the history of a team keeps)";

constexpr std::size_t short_digest_size = 19;

struct HistoryArguments {
  CLI::App* command = nullptr;
  std::string config;
  RemoteOptions remote;
  std::string target;
  std::map<std::string, std::string> options;  // By the names of the API's fields.
  std::size_t limit = history::default_page_size;
  bool name_space = false;
  bool remove_newer = false;
  bool all = false;
  bool dry_run = false;
  bool json = false;
};

using AskHistory = std::function<Result<Json>(const std::string& operation, const Json& fields)>;

Result<AskHistory> open_history(const HistoryArguments& arguments) {
  if (arguments.remote.registry.empty()) {
    HANSA_TRY(const config::Config config, load_or_default(arguments.config));
    return AskHistory([root = server::node_directory(config)](const std::string& operation, const Json& fields) {
      return ask_in_json(root, "history", {{"operation", operation}, {"fields", fields}});
    });
  }
  HANSA_TRY(const std::shared_ptr<RemoteRegistry> remote, RemoteRegistry::open(arguments.remote));
  return AskHistory([remote](const std::string& operation, const Json& fields) {
    if (operation == history::restore_operation || operation == history::purge_operation) {
      return remote->request("POST", operation, fields);
    }
    std::string query;
    for (const auto& [name, value] : fields.items()) {
      strings::append_item(query, "&", cloud::encode_query({{name, json_text(fields, name)}}));
    }
    return remote->request("GET", operation + "?" + query);
  });
}

// Asks for page after page until `page` returns false.
Result<void> for_each_history_page(const AskHistory& ask, const char* operation, Json fields,
                                   const std::function<bool(const Json&)>& page) {
  while (true) {
    HANSA_TRY(const Json answer, ask(operation, fields));
    if (!page(answer) || json_string(answer, "next").empty()) return {};
    fields["last"] = json_string(answer, "next");
  }
}

// Turns the options and NAME[:TAG][@DIGEST] into the fields of a request.
Json history_fields(const CLI::App& verb, const HistoryArguments& arguments) {
  Json fields = Json::object();
  for (const auto& [name, value] : arguments.options) {
    const CLI::Option* const option = verb.get_option_no_throw("--" + name);
    if (value.empty() && (option == nullptr || option->count() == 0 || name == "namespace")) continue;
    fields[name] = value;
    const bool is_time = name == "to" || name == "since" || name == "until";
    const auto ago = is_time && value.find_last_of("dhms") == value.size() - 1
                         ? namespaces::parse_days_or_duration(value)
                         : std::nullopt;
    if (ago) fields[name] = history::format_instant(io::unix_ms(io::asio::real_clock()->wall() - *ago));
  }
  std::string name = arguments.target;
  for (const auto& [separator, field] : {std::pair('@', "digest"), std::pair(':', "tag")}) {
    const std::size_t at = name.find(separator);
    if (at == std::string::npos) continue;
    fields[field] = name.substr(at + 1);
    name.resize(at);
  }
  if (!arguments.target.empty()) fields[arguments.name_space ? "namespace" : "repository"] = name;
  return fields;
}

std::string short_digest(const Json& object, const char* field) {
  const std::string digest = json_string(object, field);
  return digest.empty() ? "none" : digest.substr(0, short_digest_size);
}

// Returns one row for each change of each entry.
Json activity_rows(const Json& entries) {
  Json rows = Json::array();
  for (Json entry : entries) {
    if (json_string(entry, "credential").empty()) entry["credential"] = json_string(entry, "method");
    const Json changes = json_member(entry, "changes");
    if (changes.empty()) rows.push_back(entry);
    for (const Json& change : changes) {
      entry["object"] = json_member(change, "tags");
      if (!json_string(change, "subject").empty())
        entry["object"].push_back("attachment of " + short_digest(change, "subject"));
      const std::string from = json_string(change, "from");  // In full, since a restore or a purge needs it.
      entry["detail"] = fmt::format("{}{} -> {}", from.empty() ? "none" : from,
                                    json_flag(change, "kept") ? " (kept)" : "", short_digest(change, "to"));
      rows.push_back(entry);
    }
  }
  return rows;
}

Result<void> print_history_list(const AskHistory& ask, Json fields, bool untagged, const HistoryArguments& arguments) {
  const char* const list = untagged ? "images" : "entries";
  Json all = Json::array();
  fields["n"] = arguments.limit;
  HANSA_RETURN_IF_ERROR(for_each_history_page(ask, untagged ? history::untagged_operation : history::activity_operation,
                                              fields, [&](const Json& page) {
                                                for (const Json& item : json_member(page, list)) {
                                                  if (item.is_object() && all.size() < arguments.limit)
                                                    all.push_back(item);
                                                }
                                                return all.size() < arguments.limit;
                                              }));
  const bool may_have_more = all.size() == arguments.limit;
  if (arguments.json) {
    std::puts(format_json({{list, std::move(all)}}).c_str());
  } else if (untagged) {
    print_table(all, {{"DIGEST", "digest"},
                      {"LAST TAG", "lastTag"},
                      {"PUSHED", "pushedAt"},
                      {"BY", "pushedBy"},
                      {"PULLABLE", "pullable"},
                      {"KEPT", "kept"}});
  } else {
    print_table(activity_rows(all), {{"TIME", "time"},
                                     {"USER", "user"},
                                     {"CREDENTIAL", "credential"},
                                     {"ACTION", "action"},
                                     {"IN", "scope"},
                                     {"OBJECT", "object"},
                                     {"DETAIL", "detail"}});
  }
  if (may_have_more) std::fprintf(stderr, "Only the first %zu are listed; raise --limit for more.\n", arguments.limit);
  return {};
}

void print_restore_item(const Json& item) {
  const std::string tag = json_string(item, "tag");
  const std::string reason = json_string(item, "reason");
  std::printf("%-8s  %s%s  %s -> %s%s\n", json_string(item, "outcome").c_str(), json_string(item, "repository").c_str(),
              (tag.empty() ? "" : ":" + tag).c_str(), short_digest(item, "from").c_str(),
              short_digest(item, "to").c_str(), (reason.empty() ? "" : "  (" + reason + ")").c_str());
  for (const Json& one : json_member(item, "attachments")) {
    std::printf("          %s %s %s\n",
                json_flag(one, "restored") ? "with the attachment" : "without the attachment that was deleted before,",
                json_string(one, "digest").c_str(), format_json(json_member(one, "artifactType")).c_str());
  }
  if (item.contains("moreAttachments"))
    std::puts(fmt::format("          and {} more attachments", json_number(item, "moreAttachments")).c_str());
  if (item.contains("warning")) std::printf("          warning: %s\n", json_string(item, "warning").c_str());
}

Result<void> run_history_restore(const AskHistory& ask, Json fields, const HistoryArguments& arguments) {
  fields["dryRun"] = arguments.dry_run;
  fields["removeNewer"] = arguments.remove_newer;
  std::map<std::string, std::uint64_t> counts;
  Json all = {{"items", Json::array()}};
  HANSA_RETURN_IF_ERROR(for_each_history_page(ask, history::restore_operation, fields, [&](const Json& page) {
    if (page.contains("incompleteUntil")) all["incompleteUntil"] = json_string(page, "incompleteUntil");
    for (const Json& item : json_member(page, "items")) {
      ++counts[json_string(item, "outcome")];
      if (item.contains("warning")) ++counts["warned"];
      arguments.json ? all["items"].push_back(item) : print_restore_item(item);
    }
    std::fflush(stdout);
    return true;
  }));
  if (arguments.json) {
    std::puts(format_json(all).c_str());
  } else {
    std::puts(fmt::format("{}{} restored, {} removed, {} newer left in place, {} failed",
                          arguments.dry_run ? "dry run, nothing was changed: " : "", counts["restored"],
                          counts["removed"], counts["newer"], counts["failed"])
                  .c_str());
    if (counts["warned"] > 0) {
      std::puts(
          fmt::format("The rules in force would remove {} of them again; see the warnings.", counts["warned"]).c_str());
    }
    if (all.contains("incompleteUntil")) {
      std::printf("Entries up to %s have been dropped, so changes before then may not be undone.\n",
                  json_string(all, "incompleteUntil").c_str());
    }
  }
  if (counts["failed"] == 0) return {};
  return make_error(ErrorCode::invalid, format_count(counts["failed"], "item", "items") + " cannot be restored");
}

void print_purged(const Json& answer) {
  const char* const verb = json_flag(answer, "dryRun") ? "would purge" : "purged";
  for (const std::string& digest : json_strings(answer, "manifests")) std::printf("%s %s\n", verb, digest.c_str());
  for (const std::string& digest : json_strings(answer, "parts")) std::printf("%s its part %s\n", verb, digest.c_str());
  if (!answer.contains("purgedManifests")) return;
  std::printf("%s %s, with %s that only the history kept\n", verb,
              format_count(json_number(answer, "purgedManifests"), "manifest", "manifests").c_str(),
              format_size(json_number(answer, "purgedBytes")).c_str());
  if (const std::uint64_t left = json_number(answer, "protectedChanges"); left > 0) {
    std::printf("the content of %s stays: only an administrator may purge within the minimum time\n",
                format_count(left, "change", "changes").c_str());
  }
}

void print_remaining_copies(const Json& answer) {
  for (const std::string& digest : json_strings(answer, "blobs")) {
    std::printf("blob %s can be pulled until it is collected; to stop that now, delete the blob\n", digest.c_str());
  }
  std::puts("Garbage collection removes what nothing else needs. The content may still be in:");
  for (const Json& image : json_member(answer, "images")) {
    std::string state;
    for (const std::string& tag : json_strings(image, "tags")) strings::append_item(state, ", ", "tag " + tag);
    if (state.empty()) state = json_flag(image, "pullable") ? "pullable by digest" : "kept by the history";
    std::printf("  image %s@%s (%s), which has %s\n", json_string(image, "repository").c_str(),
                json_string(image, "digest").c_str(), state.c_str(), short_digest(image, "shares").c_str());
  }
  if (json_flag(answer, "truncated")) std::puts("  further images or tags");
  if (json_flag(answer, "hiddenImages")) std::puts("  images that you may not see; ask an administrator");
  for (const std::string& site : json_strings(answer, "caches")) std::printf("  the cache nodes of %s\n", site.c_str());
  for (const std::string& url : json_strings(answer, "targets"))
    std::printf("  the replication target %s\n", url.c_str());
  std::puts("  backups and exports since its push, and every client or mirror that pulled it");
}

Result<void> run_history_purge(const AskHistory& ask, Json fields, const HistoryArguments& arguments) {
  fields["dryRun"] = arguments.dry_run;
  fields["all"] = arguments.all;
  HANSA_TRY(const Json answer, ask(history::purge_operation, fields));
  // An older server reports no amount.
  const bool purged = !answer.contains("purgedManifests") || json_number(answer, "purgedManifests") > 0;
  if (arguments.json) {
    std::puts(format_json(answer).c_str());
  } else {
    if (purged) print_purged(answer);
    if (purged || fields.contains("digest")) print_remaining_copies(answer);
  }
  if (purged) return {};
  std::string advice = "`hansa space` shows what takes the space";
  if (fields.contains("digest")) {
    advice = "if the image still has a tag, delete it and purge again";
  } else if (!arguments.name_space) {
    advice =
        fmt::format("that names one repository, and `hansa history purge --namespace {}` names all of the namespace",
                    catalog::history_group_of(arguments.target));
  }
  return make_error(ErrorCode::not_found, "the history keeps nothing of " + arguments.target + "; " + advice);
}

Result<void> run_history_command(const HistoryArguments& arguments) {
  const CLI::App& verb = *arguments.command->get_subcommands().front();
  HANSA_TRY(const AskHistory ask, open_history(arguments));
  Json fields = history_fields(verb, arguments);
  if (verb.get_name() == "restore") return run_history_restore(ask, std::move(fields), arguments);
  if (verb.get_name() == "purge") return run_history_purge(ask, std::move(fields), arguments);
  return print_history_list(ask, std::move(fields), verb.get_name() == "untagged", arguments);
}

void define_history_command(CLI::App& app, HistoryArguments& arguments) {
  arguments.command = app.add_subcommand("history", "Show who changed tags and settings, and restore or purge images");
  arguments.command->footer(history_help)->require_subcommand(1);
  const auto add_verb = [&](const char* name, const char* description, const char* target) {
    CLI::App* const verb = arguments.command->add_subcommand(name, description);
    if (target != nullptr) verb->add_option("NAME", arguments.target, target)->required();
    CLI::Option* const registry = add_remote_options(*verb, arguments.remote);
    verb->add_option("CONFIG", arguments.config, "Configuration file of the running server")->excludes(registry);
    verb->add_flag("--json", arguments.json, "Print JSON");
    return verb;
  };
  CLI::App* const log = add_verb("log", "List the activity log, the newest entries first", nullptr);
  for (const std::string name : {"repository", "namespace", "user", "action", "tag", "digest"}) {
    log->add_option("--" + name, arguments.options[name], "Only the entries with this " + name);
  }
  log->add_option("--since", arguments.options["since"], "The earliest time")->type_name("TIME");
  log->add_option("--until", arguments.options["until"], "The latest time")->type_name("TIME");
  for (CLI::App* const verb : {log, add_verb("untagged", "List the images without a tag", "Repository")}) {
    verb->add_option("--limit", arguments.limit, "The most to list")->capture_default_str()->check(CLI::PositiveNumber);
  }
  CLI::App* const restore = add_verb("restore", "Restore a tag or an image, or all tags as they were at a time",
                                     "REPOSITORY[:TAG][@DIGEST], or a namespace");
  restore->add_option("--to", arguments.options["to"], "The time to go back to")->type_name("TIME");
  restore->add_flag("--namespace", arguments.name_space, "Include all repositories below NAME");
  restore->add_flag("--remove-newer", arguments.remove_newer,
                    "Delete the tags and attachments that did not exist then");
  CLI::App* const purge =
      add_verb("purge", "Stop keeping an image, or all images with a layer", "REPOSITORY[@DIGEST], or a namespace");
  purge->add_flag("--namespace", arguments.name_space, "Everything that the history of the namespace NAME keeps");
  purge->add_flag("--all", arguments.all, "Everything that the history of the repository NAME keeps");
  for (CLI::App* const verb : {restore, purge}) verb->add_flag("--dry-run", arguments.dry_run, "Change nothing");
}

}  // namespace

void add_history_command(Commands& commands) {
  commands.add(define_history_command, [](const HistoryArguments& arguments) {
    const auto done = run_history_command(arguments);
    return done ? 0 : fail(done.error());
  });
}

}  // namespace hansa::cli
