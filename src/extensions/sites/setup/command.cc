#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/strings.h"
#include "base/user_text.h"
#include "extensions/backup/setup/backup_parts.h"
#include "extensions/sites/api/operations.h"
#include "extensions/sites/setup/commands.h"
#include "extensions/sites/unsent_export.h"
#include "host/api/external_url.h"
#include "host/cli/commands.h"
#include "host/cli/offline_report.h"
#include "host/cli/progress_bar.h"
#include "net/pki/files.h"

namespace hansa::cli {
namespace {

constexpr io::Duration default_sites_timeout = std::chrono::minutes(10);

constexpr const char* different_settings_flag = "--allow-different-settings";

constexpr const char* sites_help =
    R"(A standby is a copy of its primary, with all images and all access. It serves pulls and logins, and refuses
changes. Standbys are experimental. See docs/how-to/recover-from-the-loss-of-a-site.md.

  hansa sites invite west --name east --url https://east.example.com east.json
  hansa sites join INVITATION --url https://west.example.com west.json
  hansa sites promote west.json)";

void print_site_role(const answers::SiteStatus& status) {
  const std::string& role = status.role;
  if (role == "unpaired") return print_line("this site is not paired");
  print_line(fmt::format("{}: {}{}, epoch {}", status.name, role, role == "standby" ? " of " + status.primary : "",
                         status.epoch));
  if (!status.warning.empty()) print_line("warning: " + status.warning);
  if (role == "fenced")
    print_line(
        "`hansa sites compare` lists what this site never sent, and `hansa sites rejoin DIRECTORY` saves it and makes "
        "the site a standby");
}

void print_sites_status(const answers::SiteStatus& status) {
  print_site_role(status);
  if (status.role == "unpaired") return;
  Json all = json_of(status.sites);
  all.insert(all.begin(), json_of(status));
  print_table(all, {{"SITE", &answers::OtherSite::name},
                    {"ROLE", &answers::OtherSite::role},
                    {"AGE OF COPY", &answers::OtherSite::copy_age_seconds, seconds_cell},
                    {"PENDING", &answers::OtherSite::pending},
                    {"URL", &answers::OtherSite::url}});
  for (const std::string& problem : status.problems) print_line("problem: " + problem);
}

Result<void> show_sites_status(Call& call) {
  HANSA_TRY(const Json status, call.send(request_for(operations::site_status)));
  call.print(status, printer_of<answers::SiteStatus>(print_sites_status));
  if (!read_answer<answers::SiteStatus>(status).healthy) call.set_exit_code(command_failed);
  return {};
}

// Shows the progress, and adds the items to the result as "differences".
Result<Json> run_site_operation(Call& call, const Request& request) {
  ProgressBar bar;
  Json items = Json::array();
  const auto on_line = [&](const Json& line) {
    if (line.contains("item")) items.push_back(line["item"]);
    if (line.contains("progress")) bar.show(0, read_answer<answers::SiteProgress>(line["progress"]).text);
  };
  HANSA_TRY(Json result, call.stream(request, on_line));
  if (result.contains(json_name(&answers::SiteComparison::equal))) result["differences"] = std::move(items);
  return result;
}

void print_sites_comparison(const Json& comparison) {
  const Json& differences = json_member(comparison, "differences");
  if (!differences.empty())
    print_table(differences, {{"SITE", &sites::Difference::site},
                              {"NEVER SENT", &sites::Difference::unsent},
                              {"ITEM", &sites::Difference::item},
                              {"DIFFERENCE", &sites::Difference::detail}});
  const auto result = read_answer<answers::SiteComparison>(comparison);
  for (const std::string& error : result.errors) print_line(error);
  if (result.equal) print_line("the sites are equal");
}

Result<void> compare_the_sites(Call& call) {
  HANSA_TRY(const Json comparison, run_site_operation(call, request_for(operations::compare_sites)));
  call.print(comparison, print_sites_comparison);
  if (!read_answer<answers::SiteComparison>(comparison).equal) call.set_exit_code(command_failed);
  return {};
}

Result<std::string> read_site_authorities(const Call& call) {
  if (!call.has("--ca")) return std::string();
  return read_user_text(call.text("--ca"), pki::max_small_file);
}

// A client at an unlisted name is sent to the first listed URL for its token. That URL may lead to another site, whose
// tokens this site refuses.
void warn_about_unlisted_url(const Call& call) {
  const auto config = call.config();
  if (!call.has("--url") || !config || config->http.external_urls.empty()) return;
  const std::string url = call.text("--url");
  const auto has_its_host = [&](const std::string& listed) {
    return api::url_has_host(listed, api::authority_of(url));
  };
  if (std::ranges::any_of(config->http.external_urls, has_its_host)) return;
  print_note(
      fmt::format("hansa: warning: clients may fail to log in at {}, because http.externalUrl lacks it and they "
                  "are sent to {} for their tokens; add it to the end of that list",
                  url, config->http.first_external_url()));
}

Result<void> invite_a_site(Call& call) {
  HANSA_TRY(auto request, call.request<requests::SiteInvitation>());
  HANSA_TRY(request.authorities, read_site_authorities(call));
  const auto print = [&](const answers::SiteInvitation& answer) {
    print_note("Within an hour, pass this secret to `hansa sites join` at " + call.text("SITE") + ":");
    print_line(answer.invitation);
  };
  HANSA_RETURN_IF_ERROR(call.perform(operations::invite_site, request, print));
  warn_about_unlisted_url(call);
  return {};
}

Result<void> join_the_sites(Call& call) {
  HANSA_TRY(auto request, call.request<requests::SiteJoin>());
  HANSA_TRY(request.authorities, read_site_authorities(call));
  if (request.invitation == "-") {
    HANSA_TRY(request.invitation, read_password("Invitation"));
  }
  HANSA_RETURN_IF_ERROR(call.perform(operations::join_sites, request, print_site_role));
  warn_about_unlisted_url(call);
  return {};
}

Result<void> wait_for_sites(Call& call) {
  const auto timeout =
      std::chrono::ceil<std::chrono::seconds>(call.duration("--timeout").value_or(default_sites_timeout));
  const requests::SiteWait request{static_cast<std::uint64_t>(timeout.count())};
  HANSA_TRY(const Json status, run_site_operation(call, request_for(operations::wait_for_sites, request)));
  call.print(status, "all earlier changes have arrived");
  return {};
}

Result<void> promote_the_site(Call& call) {
  HANSA_TRY(const auto request, call.request<requests::SitePromotion>());
  HANSA_TRY(const Json status, run_site_operation(call, request_for(operations::promote_site, request)));
  call.print(status, printer_of<answers::SiteStatus>(print_site_role));
  return {};
}

// A site that was away may have missed a change of the configuration.
Result<void> check_settings_for_rejoin(const Call& call, const std::vector<sites::Difference>& differences) {
  constexpr std::string_view label = sites::setting_label;
  std::vector<std::string> names;
  for (const sites::Difference& one : differences) {
    if (one.item.starts_with(label)) names.push_back(one.item.substr(label.size()));
  }
  return sites::check_settings(names, sites::DifferentSettings{call.has(different_settings_flag)});
}

Result<std::vector<sites::Difference>> unsent_differences(Call& call) {
  HANSA_TRY(const auto status, call.ask(operations::site_status));
  if (status.role != "fenced") return sites::refusal("this site is not fenced; see `hansa sites status`");
  const std::string& primary = status.primary;
  if (primary.empty() || primary == status.name) return sites::refusal(strings::join(status.problems, "; "));
  HANSA_TRY(const Json comparison, run_site_operation(call, request_for(operations::compare_sites)));
  HANSA_TRY(const auto result, checked_answer<answers::SiteComparison>(comparison));
  if (!result.errors.empty()) return sites::refusal(result.errors.front());
  std::vector<sites::Difference> differences;
  read_json(json_member(comparison, "differences"), differences, Strictness::lenient);
  if (differences.size() != result.count)
    return sites::refusal("the list of the differences is incomplete; run the command again");
  HANSA_RETURN_IF_ERROR(check_settings_for_rejoin(call, differences));
  return differences;
}

Result<void> rejoin_the_sites(OfflineReport& out) {
  const std::string directory = absolute_path(out.call.text("DIRECTORY"));
  HANSA_TRY(const auto config, out.call.config());
  HANSA_RETURN_IF_ERROR(check_outside_data_directory(directory, config));
  HANSA_TRY(const auto differences, unsent_differences(out.call));
  ::umask(owner_only_umask);
  OfflineNode offline(config, out.log);
  HANSA_TRY(const auto source, open_backup_source(config, offline));
  ProgressPrinter progress(offline.ports().clock);
  auto task =
      sites::export_unsent({*source, offline.ports().disk, offline.ports().random, progress}, directory, differences);
  HANSA_TRY(const auto exported, run_interruptible(offline.executor(), std::move(task)));

  const auto count = [&](std::string_view kind) {
    return std::ranges::count(differences, kind, &sites::Difference::unsent);
  };
  const auto images = count(sites::unsent_image);
  const auto revocations = count(sites::unsent_revocation);
  out.add(fmt::format("{}/{} lists what the primary never got; possible revocations to check and repeat there: {}, "
                      "other changes: {}",
                      directory, sites::unsent_changes_file, revocations, count(sites::unsent_change)),
          {{"images", images}, {"revocations", revocations}, {"changes", count(sites::unsent_change)}});
  if (!exported.damaged.empty() && !out.call.has("--allow-missing")) {
    return sites::refusal(
        "the site stays fenced, because it has lost data of these images, which the export therefore lacks:\n" +
        strings::join(exported.damaged, "\n") +
        "\nStart any member that is down. To give up these images, rejoin with a new directory and --allow-missing");
  }
  if (std::ranges::any_of(differences, &sites::Difference::is_in_doubt)) {
    out.add(
        "warning: this site cannot tell how much the primary had copied, so the export may have images that were "
        "deleted or purged there; compare its list with `hansa history log` at the primary before you import it");
  }
  for (const std::string& image : exported.damaged) out.add("gave up " + image);
  for (const std::string& layouts : exported.directories) {
    out.add(layouts + " has the only copy of its images; copy it to the running primary, and run `hansa import` there");
  }
  for (const std::string& layouts : exported.conflicts) {
    out.add(fmt::format(
        "{} has tags that the primary has moved or deleted, or images that it has removed or purged; an import "
        "can undo those changes, so read {} first",
        layouts, sites::unsent_changes_file));
  }
  for (const std::string& layouts : exported.quarantine) {
    out.add(
        fmt::format("{} has the only copy of images that share content with a purged image; {} names them; import the "
                    "directory if they lack the secret, and otherwise purge their digests at the primary",
                    layouts, sites::unsent_changes_file));
  }
  HANSA_TRY(const Json status,
            run_site_operation(out.call, request_for(operations::rejoin_sites, {exported.fingerprint})));
  out.add("this site is becoming a copy of " + read_answer<answers::SiteStatus>(status).primary +
          "; see `hansa sites wait`");
  return {};
}

}  // namespace

void add_sites_command(Commands& commands) {
  Command& command = commands.add(Topic::replication, "sites", "Keep a standby at another site, and switch to it");
  command.details(sites_help);
  const char* const reason = "a paired site receives the hashes of all passwords";
  const Option url = text_option("--url", "URL", "Where the other sites reach this one, also after a fail-over");
  const Option authority = text_option("--ca", "FILE", "The authority of this site's certificate, unless it is public");
  const Option settings =
      flag(different_settings_flag, "Continue although the sites' settings for access or retention differ");
  command.verb("invite", "Print the invitation with which another site becomes a standby of this one")
      .with({argument("SITE", "Name of the other site").field(&requests::SiteInvitation::site),
             text_option("--name", "NAME", "Name of this site").field(&requests::SiteInvitation::name),
             Option(url).field(&requests::SiteInvitation::url), authority})
      .details(
          "Only the first invitation needs --name and --url. Invite an emptied or restored site again by its name.")
      .local(reason, invite_a_site);
  command.verb("join", "Make this site a standby")
      .with({argument("INVITATION", "The output of `hansa sites invite`, or - for standard input")
                 .field(&requests::SiteJoin::invitation),
             Option(url).required().field(&requests::SiteJoin::url), authority,
             flag("--replace", "Join although this site has content, and fence it until `hansa sites rejoin`")
                 .field(&requests::SiteJoin::replace),
             Option(settings).field(&requests::SiteJoin::allow_different_settings)})
      .local(reason, join_the_sites);
  command.verb("status", "Show the role, the age of the copy and the problems, and exit with 1 if there is one")
      .anywhere(show_sites_status);
  command.verb("compare", "List the images, access and settings that differ between sites, and exit with 1 if any do")
      .anywhere(compare_the_sites);
  command.verb("wait", "Wait until this standby, or every standby of this primary, has all earlier changes")
      .with({duration_option("--timeout", "The longest time to wait (default: 10m)")})
      .anywhere(wait_for_sites);
  command.verb("promote", "Make this site the primary")
      .with({flag("--force", "Do not wait for the primary, and accept the loss of its last pushes and revocations")
                 .field(&requests::SitePromotion::force),
             Option(settings).field(&requests::SitePromotion::allow_different_settings)})
      .details(
          "Without --force, no change is lost. At the primary, the command cancels an interrupted switch,\n"
          "and lets push mirrors send although no standby has answered since the start.\n"
          "--force works only on a node, because a site that is cut off may still admit a revoked administrator.")
      .anywhere(promote_the_site);
  command.verb("rejoin", "Save the unsent changes of a fenced site, and make it a standby")
      .with({argument("DIRECTORY", "New or empty directory for the images and the list of changes"),
             flag("--allow-missing", "Discard the unsent images whose data this site has lost"), settings})
      .local("it exports images, and then replaces all that the site has", with_report(rejoin_the_sites));
  command.verb("allow-caches", "Allow on-demand rules without a destination to create caches after a forced promotion")
      .details(
          "First import the lost primary's images, or create its namespaces again. Otherwise an upstream\n"
          "may serve a stranger's image under a name that only the lost primary had.")
      .anywhere([](Call& call) {
        return call.perform(operations::allow_caches_at_sites, "on-demand rules may create new caches");
      });
  command.verb("unpair", "Remove and fence another site, or leave with the name of this one")
      .with({argument("SITE", "Name of the site").field(&requests::SiteUnpairing::site),
             flag("--force", "Leave even if this site, or one that it has unpaired, may then admit revoked users")
                 .field(&requests::SiteUnpairing::force)})
      .details("A site that leaves keeps its copy, and can change it from then on.")
      .local("it lets a standby take changes",
             [](Call& call) { return call.perform(operations::unpair_site, "unpaired " + call.text("SITE")); });
}

}  // namespace hansa::cli
