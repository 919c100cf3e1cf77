// `hansa push-mirrors` shows and steers the replication to other registries.
#include <fmt/core.h>

#include <chrono>
#include <string>
#include <utility>

#include "base/io/http_retry.h"
#include "base/io/wait.h"
#include "extensions/push_mirror/api/operations.h"
#include "extensions/push_mirror/api/routes.h"
#include "extensions/push_mirror/setup/commands.h"
#include "host/cli/commands.h"
#include "host/cli/progress_bar.h"
#include "host/server/main_thread.h"

namespace hansa::cli {
namespace {

constexpr const char* push_mirrors_help =
    R"(The rules are in extensions.pushMirrors. `wait` needs the right to read the image, `status --namespace`
an owner, and the other commands an administrator. See docs/how-to/replicate-to-other-registries.md.

Examples:
  hansa push-mirrors status --watch
  hansa push-mirrors wait team/app:1.4 --timeout 5m --registry registry.example.org
  hansa push-mirrors resolve west --image team/app:1.4 --keep source)";

constexpr io::Duration push_mirror_poll = std::chrono::milliseconds(200);
constexpr io::Duration default_arrival_timeout = std::chrono::minutes(10);
// The worker notices within a few seconds that a target has returned.
constexpr io::Duration max_outage_of_check = std::chrono::seconds(30);

void pause_between_polls(io::asio::EventLoops& loops) {
  static_cast<void>(server::wait_for_result(loops.executor(0), io::sleep_for(push_mirror_poll)));
}

Request replication_status_request(const std::string& name_space) {
  if (name_space.empty()) return request_for(operations::push_mirror_status);
  return request_for(operations::namespace_push_mirror_status, {name_space});
}

std::string digest_or_absence(const std::optional<oci::Digest>& digest) {
  return digest ? oci::shorten_digest(digest->text()) : "nothing";
}

std::string describe_difference(const answers::PushMirrorItem& item) {
  if (std::string error = item.error.value_or(""); !error.empty()) return error;
  return digest_or_absence(item.source) + " here, " + digest_or_absence(item.target) + " at the target";
}

std::uint64_t items_not_arrived(const answers::PushMirror& mirror) {
  return mirror.pending + mirror.failed + mirror.conflicts + mirror.held_deletes;
}

// Pending items arrive by themselves. A paused mirror is not this site's work.
bool push_mirror_has_problem(const answers::PushMirror& mirror) {
  return mirror.paused.empty() && (items_not_arrived(mirror) > mirror.pending || !mirror.error.empty());
}

void print_omitted(const answers::PushMirrorOmitted& omitted, std::string_view indent) {
  const auto [cached, filtered] = omitted;
  if (cached + filtered == 0) return;
  print_line(fmt::format("{}omitted: {} cached from an upstream, {} by the tag filter", indent, cached, filtered));
}

void print_push_mirror(const answers::PushMirror& mirror) {
  const std::string& name = mirror.name;
  const std::uint64_t replicated = mirror.replicated;
  const std::uint64_t total = replicated + items_not_arrived(mirror);
  const std::string& node = mirror.node;
  const std::string& url = mirror.url;  // An owner sees neither.
  print_line(name + (url.empty() ? "" : " -> " + url));
  std::string text = fmt::format(
      "  {}{} of {} replicated",
      format_bar(total == 0 ? 1 : static_cast<double>(replicated) / static_cast<double>(total)), replicated, total);
  if (total > replicated) text += ", lag " + seconds_cell(mirror.lag_seconds);
  print_line(text);
  print_line(fmt::format("  {} pending, {} failed, {}, {} skipped{}", mirror.pending, mirror.failed,
                         format_count(mirror.conflicts, "conflict", "conflicts"), mirror.skipped,
                         url.empty()    ? ""
                         : node.empty() ? "; no node works on it"
                                        : "; node " + node + " works on it"));
  print_omitted(mirror.omitted, "  ");
  if (mirror.checked_at > 0) {
    print_line("  the last check of the target began at " +
               format_time(io::WallTime{std::chrono::seconds(mirror.checked_at)}));
  }
  if (const std::string& reason = mirror.paused; !reason.empty()) print_line("  paused: " + reason);
  if (const std::string& error = mirror.error; !error.empty()) print_line("  the target is unreachable: " + error);
  for (const answers::PushMirrorItem& problem : mirror.problems) {
    print_line(fmt::format("  {}: {}: {}", problem.state, problem.image, describe_difference(problem)));
  }
  if (mirror.problems.size() >= push_mirror::max_reported_problems) {
    print_line(fmt::format("  Only the first {} are listed. For all differences: hansa push-mirrors compare {}",
                           push_mirror::max_reported_problems, name));
  }
  if (mirror.conflicts > 0) {
    print_line("  To end a conflict: hansa push-mirrors resolve " + name + " --image IMAGE --keep source|target");
  }
  if (const std::uint64_t held = mirror.held_deletes; held > 0) {
    print_line(fmt::format("  {} for: hansa push-mirrors confirm-deletes {} --count {}",
                           format_count(held, "delete waits", "deletes wait"), name, held));
  }
}

// Returns the status once nothing is pending and no requested check is running, or once the mirrors are paused. After
// `max_outage`, it no longer waits for a target that is away.
Result<Json> watch_push_mirrors(Call& call, const Request& request, io::Duration max_outage) {
  io::asio::EventLoops loops{1};
  const auto clock = io::asio::real_clock();
  const io::MonotonicTime began = clock->monotonic();
  for (ProgressBar bar;; pause_between_polls(loops)) {
    HANSA_TRY(Json status, call.send(request));
    HANSA_TRY(const auto list, checked_answer<answers::PushMirrorList>(status));
    std::uint64_t replicated = 0;
    std::uint64_t pending = 0;
    std::string note;
    for (const answers::PushMirror& mirror : list.mirrors) {
      if (!mirror.paused.empty()) return status;
      const bool is_away = !mirror.error.empty();
      if (is_away && clock->monotonic() - began >= max_outage) continue;
      replicated += mirror.replicated;
      pending += mirror.pending;
      if (mirror.checking) note = "  checking " + mirror.name;
      if (is_away && (pending > 0 || !note.empty())) note = "  " + mirror.name + " is away";
    }
    if (pending == 0 && note.empty()) return status;
    bar.show(static_cast<double>(replicated) / static_cast<double>(std::max(replicated + pending, std::uint64_t{1})),
             fmt::format("{} replicated, {} pending{}", replicated, pending, note));
  }
}

Result<void> show_push_mirrors(Call& call, bool watch, const std::string& name_space, io::Duration max_outage) {
  const Request request = replication_status_request(name_space);
  HANSA_TRY(const Json status, watch ? watch_push_mirrors(call, request, max_outage) : call.send(request));
  HANSA_TRY(const auto list, checked_answer<answers::PushMirrorList>(status));
  const auto& mirrors = list.mirrors;
  if (call.json()) print_json(status);
  if (!call.json() && mirrors.empty()) print_line("no push mirror is configured; see extensions.pushMirrors");
  bool complete = !mirrors.empty();
  for (const answers::PushMirror& mirror : mirrors) {
    if (!call.json()) print_push_mirror(mirror);
    if (!watch && push_mirror_has_problem(mirror)) call.set_exit_code(command_failed);
    complete = complete && items_not_arrived(mirror) == 0 && mirror.skipped == 0 &&
               !(mirror.checking && !mirror.error.empty());
  }
  if (watch && !complete) call.set_exit_code(command_failed);
  return {};
}

// Returns what is still awaited, or empty text. Fails if waiting cannot help. If `away` is not null, it gets the
// targets that are away, which are then not awaited.
Result<std::string> awaited_mirrors(const Json& arrival, const std::string& image, const std::string& only_mirror,
                                    std::string* away) {
  std::string awaited;
  bool is_selected = false;
  HANSA_TRY(const auto arrivals, checked_answer<answers::ArrivalList>(arrival));
  for (const answers::Arrival& mirror : arrivals.mirrors) {
    const std::string& name = mirror.name;
    const std::string& state = mirror.state;
    if (!only_mirror.empty() && name != only_mirror) continue;
    is_selected = true;
    if (state == "conflict" || state == "skipped") {
      return make_error(ErrorCode::conflict,
                        fmt::format("{} will not reach {}, where it or a signature has another value "
                                    "({}); ask an administrator",
                                    image, name, state));
    }
    std::string& list = away != nullptr && mirror.away ? *away : awaited;
    if (state != "replicated") list += fmt::format("{}{} ({})", list.empty() ? "" : ", ", name, state);
  }
  if (is_selected) return awaited;
  return make_error(ErrorCode::not_found,
                    image + " does not exist, or " +
                        (only_mirror.empty() ? "no push mirror selects it" : only_mirror + " does not select it"));
}

Result<void> wait_for_arrival(Call& call) {
  const std::string image = call.text("IMAGE");
  HANSA_TRY(const auto name, push_mirror::parse_image_name(image));
  requests::PushMirrorArrival wanted{name.repository, name.tag ? name.tag->text() : name.digest->text()};
  if (name.tag && name.digest) wanted.digest = name.digest->text();
  const Request request = request_for(operations::push_mirror_arrival, wanted);
  const io::Duration timeout = call.duration("--timeout").value_or(default_arrival_timeout);
  const auto clock = io::asio::real_clock();
  io::asio::EventLoops loops{1};
  for (const auto began = clock->monotonic();; pause_between_polls(loops)) {
    const auto arrival = call.send(request);
    // A transient error does not end the wait, because the registry may be restarting a node.
    if (!arrival && !io::is_transient(arrival.error().code)) return arrival.error();
    std::string away;
    std::string* const skipped = call.has("--unless-away") ? &away : nullptr;
    HANSA_TRY(const std::string awaited,
              arrival ? awaited_mirrors(*arrival, image, call.text("--mirror"), skipped) : arrival.error().message);
    if (arrival && awaited.empty()) {
      call.print(*arrival,
                 image + (away.empty() ? " has arrived" : " will follow to the unreachable targets: " + away));
      return {};
    }
    if (clock->monotonic() - began >= timeout) {
      return make_error(ErrorCode::timeout,
                        image + " has not arrived within " + format_duration(timeout) + ": " + awaited);
    }
  }
}

void print_site_differences(const answers::PushMirrorComparison& sums) {
  for (const answers::PushMirrorItem& one : *sums.differences) print_line(one.image + ": " + describe_difference(one));
  print_line(fmt::format("{} equal, {} different", *sums.equal, sums.differences->size()));
  print_omitted(*sums.omitted, "");
}

Result<void> compare_with_push_mirror(Call& call) {
  HANSA_TRY(auto request, call.request<requests::PushMirrorComparison>());
  HANSA_TRY(const auto listing, call.ask(operations::compare_push_mirror, request));
  const std::vector<std::string> repositories = listing.repositories.value_or(std::vector<std::string>());
  std::uint64_t equal = 0;
  answers::PushMirrorOmitted omitted;
  const char* const list = json_name(&answers::PushMirrorComparison::differences);
  Json differences = Json::array();
  ProgressBar bar;
  for (std::size_t i = 0; i < repositories.size(); ++i) {
    bar.show(static_cast<double>(i) / static_cast<double>(repositories.size()), repositories[i]);
    HANSA_TRY(request.repository, oci::RepositoryName::parse(repositories[i]));
    HANSA_RETURN_IF_ERROR(
        call.for_each_page(request_for(operations::compare_push_mirror, request), [&](const Json& page) {
          const auto part = read_answer<answers::PushMirrorComparison>(page);
          equal += part.equal.value_or(0);
          if (part.omitted) {
            omitted.cached += part.omitted->cached;
            omitted.filtered += part.omitted->filtered;
          }
          for (const Json& difference : json_member(page, list)) differences.push_back(difference);
          return true;
        }));
  }
  bar.clear();
  if (const std::string error = listing.catalog_error.value_or(""); !error.empty()) {
    print_note("Repositories that only the target has were not compared: " + error);
  }
  Json sums = json_of(answers::PushMirrorComparison{.equal = equal, .omitted = omitted});
  sums[list] = differences;
  call.print(sums, printer_of<answers::PushMirrorComparison>(print_site_differences));
  if (!differences.empty()) call.set_exit_code(command_failed);
  return {};
}

Result<void> check_push_mirror(Call& call) {
  HANSA_RETURN_IF_ERROR(call.ask(operations::check_push_mirror, {call.text("MIRROR")}));
  return show_push_mirrors(call, true, "", max_outage_of_check);
}

Result<void> resolve_push_mirror_conflicts(Call& call) {
  return call.perform(operations::resolve_push_mirror_conflicts, [](const answers::ResolvedConflicts& answer) {
    print_line("resolved " + format_count(answer.count, "conflict", "conflicts"));
    if (const std::uint64_t pending = answer.pending; pending > 0)
      print_line(fmt::format("{} still on the way to the target; see `hansa push-mirrors status --watch`", pending));
  });
}

Result<void> confirm_push_mirror_deletes(Call& call) {
  const char* const verb = call.has("--keep-target") ? "dropped " : "confirmed ";
  return call.perform(operations::confirm_push_mirror_deletes, [verb](const answers::DecidedDeletes& answer) {
    print_line(verb + format_count(answer.count, "delete", "deletes"));
  });
}

Result<void> reset_push_mirror(Call& call) {
  return call.perform(operations::reset_push_mirror, "forgot what " + call.text("MIRROR") + " has");
}

}  // namespace

void add_push_mirrors_command(Commands& commands) {
  Command& command = commands.add(Topic::replication, "push-mirrors", "Manage the replication to other registries");
  command.details(push_mirrors_help);
  const Option rule = argument("MIRROR", "Name of the rule").field(&requests::OnePushMirror::mirror);
  command.verb("status", "Show the lag, the backlog, the conflicts and the errors")
      .with({flag("--watch", "Wait until nothing is pending"),
             text_option("--namespace", "NAME", "Show only this namespace, as its owners may")})
      .details(
          "The command exits with 1 on a conflict, a failure, a held delete, or an unreachable target.\n"
          "With --watch, it exits with 1 if something has not arrived, or if there is no rule.")
      .anywhere([](Call& call) {
        return show_push_mirrors(call, call.has("--watch"), call.text("--namespace"), io::Duration::max());
      });
  command.verb("wait", "Wait until an image and its signatures have arrived")
      .with({argument("IMAGE", "REPOSITORY:TAG, REPOSITORY@DIGEST or REPOSITORY:TAG@DIGEST"),
             text_option("--mirror", "MIRROR", "Wait for this rule only (default: all that select the image)"),
             flag("--unless-away", "Do not wait for a target that cannot be reached"),
             duration_option("--timeout", "The longest time to wait (default: 10m)")})
      .details("The command exits with 1 after the timeout, on a conflict, or if no rule selects the image.")
      .anywhere(wait_for_arrival);
  command.verb("compare", "List the differences between the two sites, and exit with 1 if there are any", {rule})
      .anywhere(compare_with_push_mirror);
  command.verb("check", "Retry failed copies, and restore images that the target has lost", {rule})
      .details("The command then continues like `status --watch`.")
      .anywhere(check_push_mirror);
  const Option keep = text_option("--keep", "SITE", "source overwrites the target; target skips this site's value")
                          .required()
                          .choices({"source", "target"})
                          .field(&requests::PushMirrorResolution::keep);
  command.verb("resolve", "Resolve a conflict", {rule, keep})
      .exactly_one_of({text_option("--image", "IMAGE", "The image, as the status names it")
                           .field(&requests::PushMirrorResolution::image),
                       flag("--all", "Every conflict of the rule").field(&requests::PushMirrorResolution::all)})
      .details("--image with --keep target also gives up a copy or a delete that keeps failing.")
      .anywhere(resolve_push_mirror_conflicts);
  command.verb("confirm-deletes", "Confirm or discard the deletes that were held back", {rule})
      .with({number_option("--count", "Their number, to confirm them").field(&requests::PushMirrorDeletes::count),
             flag("--keep-target", "Leave the tags at the target")
                 .excludes("--count")
                 .field(&requests::PushMirrorDeletes::keep_target)})
      .anywhere(confirm_push_mirror_deletes);
  command.verb("reset", "Discard the state of the replication, for example for a rebuilt target", {rule})
      .details("Missing images are then copied, and each differing tag is a conflict.")
      .anywhere(reset_push_mirror);
}

}  // namespace hansa::cli
