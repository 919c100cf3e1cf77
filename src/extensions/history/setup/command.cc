// `hansa history` shows the activity log, restores and purges.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/oci/short_digest.h"
#include "base/strings.h"
#include "extensions/history/api/operations.h"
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

// Turns the options and NAME[:TAG][@DIGEST] into a restore or a purge. A purge refuses a tag as an unknown field.
template <class Struct>
Result<Struct> history_request(const Call& call) {
  HANSA_RETURN_IF_ERROR(call.check_no_host("NAME"));
  Json parts = Json::object();
  std::string name = call.text("NAME");
  for (const auto& [separator, field] :
       {std::pair('@', json_name(&Struct::short_digest)), std::pair(':', json_name(&requests::HistoryRestore::tag))}) {
    const std::size_t at = name.find(separator);
    if (at == std::string::npos) continue;
    parts[field] = name.substr(at + 1);
    name.resize(at);
  }
  parts[call.has("--namespace") ? json_name(&Struct::whole_namespace) : json_name(&Struct::repository)] = name;
  HANSA_TRY(Struct request, call.request<Struct>());
  HANSA_RETURN_IF_ERROR(decode_request(parts, request, {.checks_only_types = true}));
  return request;
}

std::string short_digest(const std::optional<oci::Digest>& digest) {
  return digest ? oci::shorten_digest(digest->text()) : "none";
}

// Adds one row for each change of each entry.
void add_activity_rows(Rows& rows, const answers::ActivityEntry& entry) {
  const auto add = [&](const std::string& object, const std::string& detail) {
    rows.push_back({entry.time, entry.user, entry.credential.empty() ? entry.method : entry.credential, entry.action,
                    entry.scope, object, detail});
  };
  if (entry.changes.empty()) add(entry.object, entry.detail);
  for (const answers::TagChange& change : entry.changes) {
    std::vector<std::string> objects;
    for (const oci::Tag& tag : change.tags) objects.push_back(tag.text());
    if (change.subject) objects.push_back("attachment of " + short_digest(change.subject));
    const std::string from = change.from ? change.from->text() : "none";  // In full, so that a client can pull it.
    add(plain_cell(objects), fmt::format("{}{} -> {}{}", from, change.kept ? " (kept)" : "", short_digest(change.to),
                                         entry.detail.empty() ? "" : ", " + entry.detail));
  }
}

void print_activity(const answers::ActivityPage& page) {
  Rows rows{{"TIME", "USER", "CREDENTIAL", "ACTION", "IN", "OBJECT", "DETAIL"}};
  for (const answers::ActivityEntry& entry : page.entries) add_activity_rows(rows, entry);
  print_line(format_rows(rows));
}

void print_untagged(const answers::UntaggedPage& answer) {
  print_table(json_of(answer.images), {{"DIGEST", &answers::UntaggedImage::digest},
                                       {"LAST TAG", &answers::UntaggedImage::last_tag},
                                       {"PUSHED", &answers::UntaggedImage::pushed_at},
                                       {"BY", &answers::UntaggedImage::pushed_by},
                                       {"SIZE", &answers::UntaggedImage::size, size_cell},
                                       {"LAST PULL", &answers::UntaggedImage::last_pulled_at},
                                       {"PULLABLE", &answers::UntaggedImage::pullable},
                                       {"KEPT", &answers::UntaggedImage::kept}});
}

template <class Operation>
Result<void> show_history_list(Call& call, const Operation& operation, FieldName list, auto for_people) {
  HANSA_TRY(const auto query, call.request<typename Operation::Request>());
  const std::uint64_t limit = call.number("--limit").value_or(requests::Page::usual_size);
  Json all = Json::array();
  HANSA_RETURN_IF_ERROR(call.for_each_page(request_for(operation, query), [&](const Json& page) {
    for (const Json& item : json_member(page, list.text)) {
      if (item.is_object() && all.size() < limit) all.push_back(item);
    }
    return all.size() < limit;
  }));
  call.print({{list.text, all}}, printer_of<typename Operation::Answer>(for_people));
  if (all.size() == limit) print_note(fmt::format("Only the first {} are listed; raise --limit for more.", limit));
  return {};
}

void print_restore_item(const answers::RestoreItem& item) {
  const std::string tag = item.tag ? item.tag->text() : "";
  const std::string& reason = item.reason;
  print_line(fmt::format("{:8}  {}{}  {} -> {}{}", item.outcome, item.repository, tag.empty() ? "" : ":" + tag,
                         short_digest(item.from), short_digest(item.to), reason.empty() ? "" : "  (" + reason + ")"));
  for (const answers::RestoredAttachment& one : item.attachments) {
    const char* const fate = one.restored ? "with the attachment" : "without the attachment that was deleted before,";
    print_line(fmt::format("          {} {} {}", fate, one.digest, format_json(one.artifact_type)));
  }
  if (item.more_attachments > 0)
    print_line("          and " + format_count(item.more_attachments, "more attachment", "more attachments"));
  if (!item.warning.empty()) print_line("          warning: " + item.warning);
}

Result<void> run_history_restore(Call& call) {
  HANSA_TRY(const auto request, history_request<requests::HistoryRestore>(call));
  std::map<std::string, std::uint64_t> counts;
  const char* const items = json_name(&answers::RestorePage::items);
  const char* const incomplete_until = json_name(&answers::RestorePage::incomplete_until);
  Json all = {{items, Json::array()}};
  HANSA_RETURN_IF_ERROR(call.for_each_page(request_for(operations::restore_tags, request), [&](const Json& page) {
    if (page.contains(incomplete_until)) all[incomplete_until] = json_string(page, incomplete_until);
    for (const Json& listed : json_member(page, items)) {
      const auto item = read_answer<answers::RestoreItem>(listed);
      ++counts[item.outcome];
      if (!item.warning.empty()) ++counts["warned"];
      call.json() ? all[items].push_back(listed) : print_restore_item(item);
    }
    return true;
  }));
  std::string summary = fmt::format("{}{} restored, {} removed, {} newer left in place, {} failed",
                                    call.has("--dry-run") ? "dry run, nothing was changed: " : "", counts["restored"],
                                    counts["removed"], counts["newer"], counts["failed"]);
  if (counts["warned"] > 0) {
    summary += fmt::format("\nThe rules in force would remove {} of them again; see the warnings.", counts["warned"]);
  }
  if (all.contains(incomplete_until)) {
    summary += fmt::format("\nThe history is complete only from {}, so tags may have had other values.",
                           json_string(all, incomplete_until));
  }
  call.print(all, lines_of(summary));
  if (counts["failed"] == 0) return {};
  return make_error(ErrorCode::invalid, format_count(counts["failed"], "item", "items") + " cannot be restored");
}

void print_purged(const answers::Purge& answer) {
  const std::string verb = answer.dry_run ? "would purge " : "purged ";
  for (const oci::Digest& digest : answer.manifests) print_line(verb + digest.text());
  for (const oci::Digest& digest : answer.parts) print_line(verb + "its part " + digest.text());
  print_line(verb + format_count(answer.purged_manifests, "manifest", "manifests") + ", with " +
             format_size(answer.purged_bytes) + " that only the history kept");
  if (const std::uint64_t left = answer.protected_changes; left > 0) {
    print_line(fmt::format("the content of {} stays: only an administrator may purge within the minimum time",
                           format_count(left, "change", "changes")));
  }
}

void print_remaining_copies(const answers::Purge& answer) {
  for (const std::string& digest : answer.blobs) {
    print_line("blob " + digest + " can be pulled until it is collected; to stop that now, delete the blob");
  }
  print_line("Garbage collection removes the unused content. The content may still be in:");
  for (const answers::RemainingImage& image : answer.images) {
    std::string state;
    for (const oci::Tag& tag : image.tags) strings::append_item(state, ", ", "tag " + tag.text());
    if (state.empty()) state = image.pullable ? "pullable by digest" : "kept by the history";
    print_line(fmt::format("  image {}@{} ({}), which has {}", image.repository, image.digest, state,
                           oci::shorten_digest(image.shares)));
  }
  if (answer.truncated) print_line("  further images or tags");
  if (answer.hidden_images) print_line("  images that you may not see; ask an administrator");
  for (const std::string& site : answer.caches) print_line("  the cache nodes of " + site);
  for (const std::string& url : answer.targets) print_line("  the replication target " + url);
  for (const std::string& name : answer.upstreams) print_line("  the upstream " + name);
  print_line("  backups and exports since its push, and every client, mirror or HTTP cache that pulled it");
}

// Returns true for a manifest of the purged image that the purge has left, because it can be pulled or was spared.
bool is_left_by_purge(const answers::Purge& answer, const answers::RemainingImage& image) {
  if (!image.tags.empty()) return false;
  if (!image.pullable) return image.shares == image.digest;
  const auto has_it = [&](const auto& digests) {
    return std::ranges::count(digests, image.digest, &oci::Digest::text);
  };
  return has_it(answer.manifests) + has_it(answer.parts) > 0;
}

void print_remaining_steps(const answers::Purge& answer, const std::string& repository) {
  std::string steps;
  for (const answers::RemainingImage& image : answer.images) {
    if (image.repository != repository || !is_left_by_purge(answer, image)) continue;
    if (image.pullable) steps += fmt::format("\n  hansa images delete {}@{} --confirm", repository, image.digest);
    steps += fmt::format("\n  hansa history purge {}@{}", repository, image.digest);
  }
  if (steps.empty()) return;
  print_line(lines_of(
      "THE PURGE IS NOT COMPLETE. It deletes no manifest that can be pulled, and the history may keep such a manifest\n"
      "when it is collected. It also spares a platform that was deleted by its own digest. If these manifests have\n"
      "the secret, run the commands below. They destroy each manifest for good, with every deleted image that\n"
      "lists it." +
      steps));
}

Result<void> run_history_purge(Call& call) {
  HANSA_TRY(const auto request, history_request<requests::HistoryPurge>(call));
  const bool has_digest = request.short_digest.has_value();
  const std::string repository = request.repository ? request.repository->text() : "";
  HANSA_TRY(const Json document, call.send(request_for(operations::purge_history, request)));
  HANSA_TRY(const auto answer, checked_answer<answers::Purge>(document));
  const bool purged = answer.purged_manifests > 0;
  const bool is_unknown = has_digest && answer.manifests.empty();
  const bool is_in_use = std::ranges::any_of(answer.images, [&](const answers::RemainingImage& image) {
    return image.pullable && image.repository == repository &&
           std::ranges::count(answer.manifests, image.digest, &oci::Digest::text) > 0;
  });
  const bool is_refused_from_upstreams = has_digest && !answer.upstreams.empty() && !is_in_use;
  call.print(document, [&](const Json&) {
    if (purged) print_purged(answer);
    if (is_unknown) print_line("this registry has no image with that digest; after the purge, an import leaves it out");
    if (is_refused_from_upstreams) print_line("after the purge, no upstream brings that digest back");
    if (answer.sent_to_targets)
      print_line("push mirrors with `deletes` remove the image at their targets; see `hansa push-mirrors status`");
    if (answer.sent_to_targets && is_unknown) {
      print_line(
          "if the digest is that of a layer, the targets keep its images; find them with `hansa push-mirrors "
          "compare`, and purge their digests");
    }
    if (purged || has_digest) print_remaining_copies(answer);
    print_remaining_steps(answer, repository);
  });
  const bool is_pullable = std::ranges::any_of(answer.images, &answers::RemainingImage::pullable);
  if (purged || is_unknown || is_refused_from_upstreams || (answer.sent_to_targets && !is_pullable)) return {};
  std::string advice = "`hansa space` shows how the space is used";
  if (has_digest) {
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
  Command& command = commands.add(Topic::images, "history", "Show the history of changes, and restore or purge images");
  command.details(history_help);
  const Option limit =
      number_option("--limit", "The maximum number of entries (default: 100)").range(1).field(&requests::Page::size);
  const Option dry_run = flag("--dry-run", "Change nothing");
  using Log = requests::ActivityPage;
  using Restore = requests::HistoryRestore;
  using Purge = requests::HistoryPurge;
  command.verb("log", "List the activity log, the newest entries first")
      .with({text_option("--repository", "NAME", "Only the entries of this repository").field(&Log::repository),
             text_option("--namespace", "NAME", "Only the entries of this namespace").field(&Log::name_space),
             text_option("--user", "NAME", "Only the entries of this user").field(&Log::user),
             text_option("--action", "ACTION", "Only the entries with this action, such as delete").field(&Log::action),
             text_option("--tag", "TAG", "Only the changes of this tag").field(&Log::tag),
             text_option("--digest", "DIGEST", "Only the changes from or to this digest").field(&Log::digest),
             past_time_option("--since", "The earliest time").field(&Log::since),
             past_time_option("--until", "The latest time; a date means its start").field(&Log::until), limit})
      .anywhere([](Call& call) {
        return show_history_list(call, operations::list_activity, &answers::ActivityPage::entries, print_activity);
      });
  command
      .verb("untagged", "List the images without a tag",
            {argument("NAME", "Repository").field(&requests::UntaggedPage::repository), limit})
      .anywhere([](Call& call) {
        return show_history_list(call, operations::list_untagged, &answers::UntaggedPage::images, print_untagged);
      });
  command.verb("restore", "Restore a tag or an image, or all tags as they were at a time")
      .with({argument("NAME", "REPOSITORY[:TAG][@DIGEST], or a namespace"),
             past_time_option("--to", "The time to go back to").field(&Restore::to),
             flag("--namespace", "Include all repositories below NAME"),
             flag("--remove-newer", "Delete the tags and attachments that did not exist then")
                 .field(&Restore::remove_newer),
             flag("--allow-incomplete", "Continue even if the history since that time is incomplete")
                 .field(&Restore::allow_incomplete),
             Option(dry_run).field(&Restore::dry_run)})
      .details(history_restore_help)
      .anywhere(run_history_restore);
  command.verb("purge", "Remove an image, or all images with a layer, from the history")
      .with({argument("NAME", "REPOSITORY[@DIGEST], or a namespace"),
             flag("--namespace", "Everything that the history of the namespace NAME keeps"),
             flag("--all", "Everything that the history of the repository NAME keeps").field(&Purge::all),
             Option(dry_run).field(&Purge::dry_run)})
      .details(history_purge_help)
      .anywhere(run_history_purge);
}

}  // namespace hansa::cli
