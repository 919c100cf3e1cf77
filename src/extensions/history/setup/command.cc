// `hansa history` shows the activity log, restores and purges.
#include <fmt/core.h>

#include <map>
#include <string>
#include <utility>

#include "base/oci/short_digest.h"
#include "base/strings.h"
#include "extensions/history/api/routes.h"
#include "extensions/history/setup/commands.h"
#include "host/cli/commands.h"

namespace hansa::cli {
namespace {

constexpr const char* history_help =
    R"(A DIGEST may be as short as the commands print it. See docs/how-to/restore-tags.md.

Examples:
  hansa history log --repository team/web --tag prod --since 2026-01-31
  hansa history restore team/web:prod
  hansa history restore team --namespace --to 2h --dry-run
  hansa history purge team/web@sha256:4f2a09c1d7e3)";

constexpr const char* history_restore_help =
    R"(REPOSITORY:TAG alone undoes the last change of the tag. With the time of an entry of the log,
--to keeps that entry's change and undoes all later ones. The command exits with 1 if it could not restore all.)";

constexpr const char* history_purge_help =
    "The command says how much it purged, and where the content may still be. It exits with 1 if nothing was kept.";

// Turns the options and NAME[:TAG][@DIGEST] into the body of a restore or a purge.
Json history_body(const Call& call) {
  Json fields = call.fields();
  std::string name = call.text("NAME");
  for (const auto& [separator, field] : {std::pair('@', "digest"), std::pair(':', "tag")}) {
    const std::size_t at = name.find(separator);
    if (at == std::string::npos) continue;
    fields[field] = name.substr(at + 1);
    name.resize(at);
  }
  fields[call.has("--namespace") ? "namespace" : "repository"] = name;
  return fields;
}

std::string short_digest(const Json& object, const char* field) {
  const std::string digest = json_string(object, field);
  return digest.empty() ? "none" : oci::shorten_digest(digest);
}

// Returns one row for each change of each entry.
Json activity_rows(const Json& entries) {
  Json rows = Json::array();
  for (Json entry : entries) {
    if (json_string(entry, "credential").empty()) entry["credential"] = json_string(entry, "method");
    const Json changes = json_member(entry, "changes");
    const std::string detail = json_string(entry, "detail");
    if (changes.empty()) rows.push_back(entry);
    for (const Json& change : changes) {
      entry["object"] = json_member(change, "tags");
      if (!json_string(change, "subject").empty())
        entry["object"].push_back("attachment of " + short_digest(change, "subject"));
      const std::string from = json_string(change, "from");  // It is printed in full, so that a client can pull it.
      entry["detail"] =
          fmt::format("{}{} -> {}{}", from.empty() ? "none" : from, json_flag(change, "kept") ? " (kept)" : "",
                      short_digest(change, "to"), detail.empty() ? "" : ", " + detail);
      rows.push_back(entry);
    }
  }
  return rows;
}

void print_activity(const Json& answer) {
  print_table(activity_rows(json_member(answer, "entries")), {{"TIME", "time"},
                                                              {"USER", "user"},
                                                              {"CREDENTIAL", "credential"},
                                                              {"ACTION", "action"},
                                                              {"IN", "scope"},
                                                              {"OBJECT", "object"},
                                                              {"DETAIL", "detail"}});
}

void print_untagged(const Json& answer) {
  print_table(json_member(answer, "images"), {{"DIGEST", "digest"},
                                              {"LAST TAG", "lastTag"},
                                              {"PUSHED", "pushedAt"},
                                              {"BY", "pushedBy"},
                                              {"SIZE", "size", size_cell},
                                              {"LAST PULL", "lastPulledAt"},
                                              {"PULLABLE", "pullable"},
                                              {"KEPT", "kept"}});
}

Result<void> show_history_list(Call& call, const char* path, const char* list, const Printer& for_people) {
  const std::uint64_t limit = call.number("--limit").value_or(history::default_page_size);
  Json all = Json::array();
  HANSA_RETURN_IF_ERROR(call.for_each_page({.path = path, .query = call.fields()}, [&](const Json& page) {
    for (const Json& item : json_member(page, list)) {
      if (item.is_object() && all.size() < limit) all.push_back(item);
    }
    return all.size() < limit;
  }));
  call.print({{list, all}}, for_people);
  if (all.size() == limit) print_note(fmt::format("Only the first {} are listed; raise --limit for more.", limit));
  return {};
}

void print_restore_item(const Json& item) {
  const std::string tag = json_string(item, "tag");
  const std::string reason = json_string(item, "reason");
  print_line(fmt::format("{:8}  {}{}  {} -> {}{}", json_string(item, "outcome"), json_string(item, "repository"),
                         tag.empty() ? "" : ":" + tag, short_digest(item, "from"), short_digest(item, "to"),
                         reason.empty() ? "" : "  (" + reason + ")"));
  for (const Json& one : json_member(item, "attachments")) {
    const char* const fate =
        json_flag(one, "restored") ? "with the attachment" : "without the attachment that was deleted before,";
    print_line(fmt::format("          {} {} {}", fate, json_string(one, "digest"),
                           format_json(json_member(one, "artifactType"))));
  }
  if (item.contains("moreAttachments"))
    print_line(fmt::format("          and {} more attachments", json_number(item, "moreAttachments")));
  if (item.contains("warning")) print_line("          warning: " + json_string(item, "warning"));
}

Result<void> run_history_restore(Call& call) {
  HANSA_RETURN_IF_ERROR(call.check_no_host("NAME"));
  std::map<std::string, std::uint64_t> counts;
  Json all = {{"items", Json::array()}};
  const Request request{.method = "POST", .path = history::restores_path, .body = history_body(call)};
  HANSA_RETURN_IF_ERROR(call.for_each_page(request, [&](const Json& page) {
    if (page.contains("incompleteUntil")) all["incompleteUntil"] = json_string(page, "incompleteUntil");
    for (const Json& item : json_member(page, "items")) {
      ++counts[json_string(item, "outcome")];
      if (item.contains("warning")) ++counts["warned"];
      call.json() ? all["items"].push_back(item) : print_restore_item(item);
    }
    return true;
  }));
  std::string summary = fmt::format("{}{} restored, {} removed, {} newer left in place, {} failed",
                                    call.has("--dry-run") ? "dry run, nothing was changed: " : "", counts["restored"],
                                    counts["removed"], counts["newer"], counts["failed"]);
  if (counts["warned"] > 0) {
    summary += fmt::format("\nThe rules in force would remove {} of them again; see the warnings.", counts["warned"]);
  }
  if (all.contains("incompleteUntil")) {
    summary += fmt::format("\nThe history is complete only from {}, so tags may have had other values.",
                           json_string(all, "incompleteUntil"));
  }
  call.print(all, summary);
  if (counts["failed"] == 0) return {};
  return make_error(ErrorCode::invalid, format_count(counts["failed"], "item", "items") + " cannot be restored");
}

void print_purged(const Json& answer) {
  const std::string verb = json_flag(answer, "dryRun") ? "would purge " : "purged ";
  for (const std::string& digest : json_strings(answer, "manifests")) print_line(verb + digest);
  for (const std::string& digest : json_strings(answer, "parts")) print_line(verb + "its part " + digest);
  print_line(verb + format_count(json_number(answer, "purgedManifests"), "manifest", "manifests") + ", with " +
             format_size(json_number(answer, "purgedBytes")) + " that only the history kept");
  if (const std::uint64_t left = json_number(answer, "protectedChanges"); left > 0) {
    print_line(fmt::format("the content of {} stays: only an administrator may purge within the minimum time",
                           format_count(left, "change", "changes")));
  }
}

void print_remaining_copies(const Json& answer) {
  for (const std::string& digest : json_strings(answer, "blobs")) {
    print_line("blob " + digest + " can be pulled until it is collected; to stop that now, delete the blob");
  }
  print_line("Garbage collection removes what nothing else needs. The content may still be in:");
  for (const Json& image : json_member(answer, "images")) {
    std::string state;
    for (const std::string& tag : json_strings(image, "tags")) strings::append_item(state, ", ", "tag " + tag);
    if (state.empty()) state = json_flag(image, "pullable") ? "pullable by digest" : "kept by the history";
    print_line(fmt::format("  image {}@{} ({}), which has {}", json_string(image, "repository"),
                           json_string(image, "digest"), state, short_digest(image, "shares")));
  }
  if (json_flag(answer, "truncated")) print_line("  further images or tags");
  if (json_flag(answer, "hiddenImages")) print_line("  images that you may not see; ask an administrator");
  for (const std::string& site : json_strings(answer, "caches")) print_line("  the cache nodes of " + site);
  for (const std::string& url : json_strings(answer, "targets")) print_line("  the replication target " + url);
  print_line("  backups and exports since its push, and every client or mirror that pulled it");
}

Result<void> run_history_purge(Call& call) {
  HANSA_RETURN_IF_ERROR(call.check_no_host("NAME"));
  const Json body = history_body(call);
  HANSA_TRY(const Json answer, call.send({.method = "POST", .path = history::purges_path, .body = body}));
  const bool purged = json_number(answer, "purgedManifests") > 0;
  call.print(answer, [&](const Json&) {
    if (purged) print_purged(answer);
    if (purged || body.contains("digest")) print_remaining_copies(answer);
  });
  if (purged) return {};
  std::string advice = "`hansa space` shows what takes the space";
  if (body.contains("digest")) {
    advice = "if the image still has a tag, delete it and purge again";
  } else if (!call.has("--namespace")) {
    advice =
        fmt::format("that names one repository, and `hansa history purge --namespace {}` names all of the namespace",
                    catalog::history_group_of(call.text("NAME")));
  }
  return make_error(ErrorCode::not_found, "the history keeps nothing of " + call.text("NAME") + "; " + advice);
}

}  // namespace

void add_history_command(Commands& commands) {
  Command& command = commands.add(Topic::images, "history", "Show who changed what, and restore or purge images");
  command.details(history_help);
  const Option limit = number_option("--limit", "The most to list (default: 100)").range(1).field("n");
  const Option dry_run = flag("--dry-run", "Change nothing").field("dryRun");
  command.verb("log", "List the activity log, the newest entries first")
      .with({text_option("--repository", "NAME", "Only the entries of this repository").field("repository"),
             text_option("--namespace", "NAME", "Only the entries of this namespace").field("namespace"),
             text_option("--user", "NAME", "Only the entries of this user").field("user"),
             text_option("--action", "ACTION", "Only the entries with this action, such as delete").field("action"),
             text_option("--tag", "TAG", "Only the changes of this tag").field("tag"),
             text_option("--digest", "DIGEST", "Only the changes from or to this digest").field("digest"),
             past_time_option("--since", "The earliest time").field("since"),
             past_time_option("--until", "The latest time; a date means its start").field("until"), limit})
      .anywhere([](Call& call) { return show_history_list(call, history::activity_path, "entries", print_activity); });
  command.verb("untagged", "List the images without a tag", {argument("NAME", "Repository").field("repository"), limit})
      .anywhere([](Call& call) { return show_history_list(call, history::untagged_path, "images", print_untagged); });
  command.verb("restore", "Restore a tag or an image, or all tags as they were at a time")
      .with(
          {argument("NAME", "REPOSITORY[:TAG][@DIGEST], or a namespace"),
           past_time_option("--to", "The time to go back to").field("to"),
           flag("--namespace", "Include all repositories below NAME"),
           flag("--remove-newer", "Delete the tags and attachments that did not exist then").field("removeNewer"),
           flag("--allow-incomplete", "Also if the history is not complete from that time on").field("allowIncomplete"),
           dry_run})
      .details(history_restore_help)
      .anywhere(run_history_restore);
  command.verb("purge", "Stop keeping an image, or all images with a layer")
      .with({argument("NAME", "REPOSITORY[@DIGEST], or a namespace"),
             flag("--namespace", "Everything that the history of the namespace NAME keeps"),
             flag("--all", "Everything that the history of the repository NAME keeps").field("all"), dry_run})
      .details(history_purge_help)
      .anywhere(run_history_purge);
}

}  // namespace hansa::cli
