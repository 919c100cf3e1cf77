#include <fmt/core.h>

#include <chrono>
#include <functional>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "base/io/asio/posix_disk.h"
#include "base/io/http_retry.h"
#include "base/strings.h"
#include "extensions/sites/protocol.h"
#include "extensions/sites/setup/commands.h"
#include "host/cli/commands.h"
#include "host/server/main_thread.h"
#include "net/pki/files.h"

namespace hansa::cli {
namespace {

constexpr io::Duration default_sites_timeout = std::chrono::minutes(1);
constexpr io::Duration sites_poll_interval = std::chrono::milliseconds(250);

constexpr const char* sites_help =
    R"(Paired sites share users, identities, namespaces, roles, robots, API keys and trusted keys. Access is changed
at the primary, and the secondaries follow it. Push mirrors copy the images.

  hansa sites invite west --name east --url https://east.example.com east.json
  hansa sites join INVITATION --url https://west.example.com west.json
  hansa sites promote west.json)";

Request sites_request(const char* operation, Json body = nullptr) {
  return {.method = body.is_null() ? "GET" : "POST",
          .path = std::string(sites::sites_path) + operation,
          .body = std::move(body)};
}

void print_site_items(const std::string& heading, const Json& object, const char* list) {
  for (const std::string& item : json_strings(object, list)) print_line(heading + ": " + item);
}

void print_site_role(const Json& status) {
  const std::string role = json_string(status, "role");
  if (role == "unpaired") return print_line("this site is not paired");
  print_line(fmt::format("{}: {}{}, epoch {}", json_string(status, "name"), role,
                         role == "secondary" ? " of " + json_string(status, "primary") : "",
                         json_number(status, "epoch")));
}

void print_sites_status(const Json& status) {
  print_site_role(status);
  if (json_string(status, "role") == "secondary")
    print_labelled(status, {{"age of the copy", "copyAgeSeconds", seconds_cell}});
  const Json& others = json_member(status, "sites");
  if (!others.empty()) {
    print_table(others, {{"SITE", "name"},
                         {"ROLE", "role"},
                         {"URL", "url"},
                         {"LAST CONTACT", "lastContactSeconds", seconds_cell},
                         {"EQUAL", "equal"}});
  }
  print_site_items("disabled at this site", status, "disabled");
  print_site_items("discarded change", status, "discarded");
  if (json_flag(status, "truncated")) print_line("further records are not listed");
  print_site_items("problem", status, "problems");
}

void print_sites_comparison(const Json& comparison) {
  if (json_member(comparison, "sites").empty()) print_line("no other site is paired");
  for (const Json& site : json_member(comparison, "sites")) {
    const std::string name = json_string(site, "name");
    const std::string error = json_string(site, "error");
    print_line(name + ": " +
               (json_flag(site, "equal") ? "the stored access is equal"
                                         : (error.empty() ? "the stored access differs" : error)));
    print_site_items("differs at " + name, site, "differences");
    if (json_flag(site, "truncated")) print_line("further records are not listed");
    print_site_items("differs in the files of " + name, site, "differingFiles");
  }
}

Result<void> report_on_sites(const char* operation, const char* verdict, const Printer& printer, Call& call) {
  HANSA_TRY(const Json answer, call.send(sites_request(operation)));
  call.print(answer, printer);
  if (!json_flag(answer, verdict)) call.set_exit_code(command_failed);
  return {};
}

Result<Json> fields_with_authorities(Call& call) {
  Json fields = call.fields();
  if (!call.has("--ca")) return fields;
  HANSA_TRY(fields["authorities"], pki::read_file(*io::asio::posix_disk(), call.text("--ca")));
  return fields;
}

Result<void> invite_a_site(Call& call) {
  HANSA_TRY(Json fields, fields_with_authorities(call));
  return call.show(sites_request("/invite", std::move(fields)), [&](const Json& answer) {
    print_note("Within an hour, pass this secret to `hansa sites join` at " + call.text("SITE") + ":");
    print_line(json_string(answer, "invitation"));
  });
}

Result<void> join_the_sites(Call& call) {
  HANSA_TRY(Json fields, fields_with_authorities(call));
  if (call.text("INVITATION") == "-") {
    HANSA_TRY(fields["invitation"], read_password("Invitation"));
  }
  return call.show(sites_request("/join", std::move(fields)), print_site_role);
}

// Returns what the command still waits for, or an empty string.
Result<std::string> awaited_sites(Call& call, Json& status) {
  HANSA_TRY(const Json comparison, call.send(sites_request("/compare")));
  HANSA_TRY(status, call.send(sites_request("")));
  const std::string role = json_string(status, "role");
  if (role == "unpaired") return make_error(ErrorCode::wrong_state, "this site is not paired");
  std::string awaited;
  bool has_primary = role == "primary";
  for (const Json* report : {&std::as_const(status), &comparison}) {
    for (const Json& site : json_member(*report, "sites")) {
      const std::string name = json_string(site, "name");
      if (role != "primary" && name != json_string(status, "primary")) continue;
      has_primary = true;
      std::string reason = json_string(site, "error");
      if (reason.empty() && report == &comparison && !json_flag(site, "equal")) reason = "the stored access differs";
      if (!reason.empty()) strings::append_item(awaited, "; ", name + ": " + reason);
    }
  }
  return has_primary ? awaited : "there is no primary: " + strings::join(json_strings(status, "problems"), "; ");
}

Result<void> wait_for_sites(Call& call) {
  const io::Duration timeout = call.duration("--timeout").value_or(default_sites_timeout);
  const auto clock = io::asio::real_clock();
  io::asio::EventLoops loops{1};
  for (const auto began = clock->monotonic();;) {
    Json status;
    const auto awaited = awaited_sites(call, status);
    if (!awaited && !io::is_transient(awaited.error().code)) return awaited.error();
    if (awaited && awaited->empty()) {
      call.print(status, "the stored access is equal");
      return {};
    }
    if (clock->monotonic() - began >= timeout)
      return make_error(ErrorCode::timeout,
                        "the access has not become equal: " + (awaited ? *awaited : awaited.error().message));
    HANSA_RETURN_IF_ERROR(server::wait_for_result(loops.executor(0), io::sleep_for(sites_poll_interval)));
  }
}

Result<void> switch_at_site(bool disabled, Call& call) {
  Json fields = call.fields();
  fields["disabled"] = disabled;
  return call.show(sites_request("/disabled", std::move(fields)),
                   fmt::format("{} {} {}", call.text("KIND"), call.text("NAME"),
                               disabled ? "is disabled at this site" : "follows the primary"));
}

}  // namespace

void add_sites_command(Commands& commands) {
  Command& command = commands.add(Topic::replication, "sites", "Share users and namespaces with other sites");
  command.details(sites_help);
  const char* const reason = "a paired site receives the hashes of all passwords";
  const Option url =
      text_option("--url", "URL", "Where the other sites reach this one, also after a fail-over").field("url");
  const Option authority = text_option("--ca", "FILE", "The authority of this site's certificate, unless it is public");
  command.verb("invite", "Print the invitation with which another site becomes a secondary of this one")
      .with({argument("SITE", "Name of the other site").field("site"),
             text_option("--name", "NAME", "Name of this site").field("name"), url, authority})
      .details(
          "Only the first invitation needs --name and --url. Invite an emptied or restored site again by its name.")
      .local(reason, invite_a_site);
  command.verb("join", "Make this site a secondary")
      .with(
          {argument("INVITATION", "What `hansa sites invite` has printed, or - for standard input").field("invitation"),
           Option(url).required(), authority,
           flag("--replace", "Give up this site's own access, and let namespaces take over its repositories")
               .field("replace")})
      .local(reason, join_the_sites);
  command.verb("status", "Show the role, the age of the copy and the problems, and exit with 1 if there is one")
      .anywhere(std::bind_front(report_on_sites, "", "healthy", print_sites_status));
  command.verb("compare", "List the access and the files that differ between the sites, and exit with 1 if any do")
      .anywhere(std::bind_front(report_on_sites, "/compare", "equal", print_sites_comparison));
  command.verb("wait", "Wait until this site has the primary's access, or at the primary until all sites have")
      .with({duration_option("--timeout", "The longest time to wait (default: 1m)")})
      .anywhere(wait_for_sites);
  command.verb("promote", "Make this site the primary")
      .with({flag("--force", "Also after two promotions, or if this site is known to lack changes")})
      .anywhere([](Call& call) {
        return call.show(sites_request("/promote", {{"force", call.has("--force")}}), print_site_role);
      });
  const Options record = {argument("KIND", "user, robot or key").choices({"user", "robot", "key"}).field("kind"),
                          argument("NAME", "A local user, NAMESPACE/ROBOT, or the id of an API key").field("name")};
  command.verb("disable", "Disable a user, a robot or an API key at this site only", record)
      .anywhere(std::bind_front(switch_at_site, true));
  command.verb("enable", "Lift a disable of this site", record).anywhere(std::bind_front(switch_at_site, false));
  command.verb("unpair", "End the credential of another site, or leave with the name of this one")
      .with({argument("SITE", "Name of the site").field("site")})
      .details("A site that leaves keeps its copy, and can change it from then on.")
      .local("it lets a secondary change access", [](Call& call) {
        return call.show(sites_request("/unpair", call.fields()), "unpaired " + call.text("SITE"));
      });
}

}  // namespace hansa::cli
