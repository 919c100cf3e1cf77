#include "host/cli/call.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/strings.h"
#include "host/admin/paths.h"
#include "host/cli/commands.h"
#include "host/cli/target.h"
#include "host/config/units.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

bool looks_like_configuration(const std::string& text) {
  std::error_code ignored;
  return text.ends_with(".json") || text.ends_with(".yaml") || text.ends_with(".yml") || text.starts_with('/') ||
         text.starts_with('.') || std::filesystem::is_regular_file(text, ignored);
}

// In `hansa cluster may-stop config.json`, the parser has taken the file for the optional MEMBER.
void recognize_configuration(const Command& command, Call::Values& values) {
  if (command.reach == Command::Reach::none) return;
  if (values.contains("CONFIG") || values.contains("--root") || values.contains("--registry")) return;
  const Option* last = nullptr;
  for (const Option& option : command.options) {
    if (option.is_argument() && values.contains(option.name())) last = &option;
  }
  if (last == nullptr || last->is_required || !looks_like_configuration(values[last->name()].front())) return;
  values["CONFIG"] = values.extract(last->name()).mapped();
}

std::string misuse_of_option(const Option& option, const Call& call, io::WallTime now) {
  const std::string name = option.name();
  if (!call.has(name)) return option.is_required ? name + " is required" : "";
  const std::vector<std::string> values = call.texts(name);
  if (values.size() > 1 && !option.is_repeated && option.kind != ValueKind::none) return name + " is given twice";
  for (const std::string& value : values) {
    if (const std::string problem = problem_with(option, value, now); !problem.empty()) return name + ": " + problem;
  }
  for (const std::string& other : option.needed) {
    if (!call.has(other)) return name + " requires " + other;
  }
  for (const std::string& other : option.excluded) {
    if (call.has(other)) return name + " excludes " + other;
  }
  return {};
}

// Returns how the call breaks the declaration of its command, or an empty string.
std::string misuse_of(const Command& command, const Call& call, io::WallTime now) {
  for (const Option& option : command.options) {
    if (std::string problem = misuse_of_option(option, call, now); !problem.empty()) return problem;
  }
  for (const auto& [names, exclusive] : command.choices) {
    const auto given = std::ranges::count_if(names, [&call](const std::string& name) { return call.has(name); });
    if (given == 0) return "one of " + strings::join(names, ", ") + " is required";
    if (given > 1 && exclusive) return "give only one of " + strings::join(names, ", ");
  }
  return {};
}

// Nodes on a bucket have their sockets in directories below the root.
Result<config::Config> config_of_root(const std::string& root) {
  std::vector<std::string> running = server::bucket_directories(root);
  std::erase_if(running, [](const std::string& directory) {
    std::error_code ignored;
    return !std::filesystem::exists(fmt::format("{}/{}", directory, admin::socket_name), ignored);
  });
  if (running.size() < 2) return built_in_at(running.empty() ? root : running.front());
  return make_error(ErrorCode::invalid,
                    "several nodes use " + root + "; give the configuration file of one, or --root " + running.front());
}

}  // namespace

Error unknown_form(const std::string& detail) {
  return make_error(ErrorCode::corrupt, detail).with_context("the server's answer has an unknown form");
}

Call::Call(const Command& command, Values values)
    : command_(command),
      values_(std::move(values)),
      began_(std::chrono::floor<std::chrono::milliseconds>(io::asio::real_clock()->wall())) {
  recognize_configuration(command_, values_);
}

int Call::run() {
  if (const std::string problem = misuse_of(command_, *this, began_); !problem.empty()) {
    print_note("hansa: " + problem + "; see --help");
    return command_usage;
  }
  try {
    const Result<void> done = command_.handler(*this);
    return done ? exit_code_ : fail(done.error());
  } catch (const Json::exception& error) {
    // A server of another version may send a member with another type than a printer expects.
    if (!client_) throw;
    return fail(unknown_form(error.what()));
  }
}

bool Call::has(const std::string& name) const {
  return values_.contains(name);
}

std::string Call::text(const std::string& name) const {
  return has(name) ? values_.at(name).front() : std::string();
}

std::vector<std::string> Call::texts(const std::string& name) const {
  return has(name) ? values_.at(name) : std::vector<std::string>();
}

std::optional<std::uint64_t> Call::number(const std::string& name) const {
  return parse_size(text(name));
}

std::optional<io::Duration> Call::duration(const std::string& name) const {
  return parse_duration(text(name));
}

std::optional<io::WallTime> Call::time(const std::string& name) const {
  if (!has(name)) return std::nullopt;
  const bool is_future = command_.find_option(name)->kind == ValueKind::future_time;
  return parse_time(text(name), began_, is_future ? Tense::future : Tense::past);
}

Json Call::json_value(const Option& option) const {
  const std::string name = option.name();
  if (option.kind == ValueKind::none) return true;
  if (option.is_repeated) return texts(name);
  if (text(name).empty()) return "";
  if (text(name) == option.word) return nullptr;
  switch (option.kind) {
    case ValueKind::number:
    case ValueKind::size: return *number(name);
    case ValueKind::duration: return config::format_duration(*duration(name));
    case ValueKind::past_time:
    case ValueKind::future_time: return format_time(*time(name));
    default: return text(name);
  }
}

Json Call::fields() const {
  Json object = Json::object();
  for (const Option& option : command_.options) {
    if (!option.json_name.empty() && has(option.name())) object[option.json_name] = json_value(option);
  }
  return object;
}

Result<std::string> Call::selected_registry() const {
  if (has("CONFIG") || has("--root") || has("--registry")) return text("--registry");
  return default_registry();
}

Result<void> Call::check_no_host(const std::string& name) const {
  const std::string image = text(name);
  const std::size_t slash = image.find('/', image.contains("://") ? image.find("://") + 3 : 0);
  if (slash == std::string::npos) return {};
  const std::string host = image.substr(0, slash);
  const std::string advice = fmt::format("if {} is the registry, write only {}", host, image.substr(slash + 1));
  if (host.contains(':')) return make_error(ErrorCode::invalid, image + " is not a name within a registry; " + advice);
  if (host.contains('.') || host == "localhost") print_note("The whole name counts as the repository; " + advice);
  return {};
}

Result<config::Config> Call::config() const {
  HANSA_TRY(const std::string registry, selected_registry());
  if (registry.empty()) return has("--root") ? config_of_root(text("--root")) : load_or_default(text("CONFIG"));
  return make_error(ErrorCode::invalid,
                    fmt::format("your default registry is {}, but this command runs only on a node, because {}; to "
                                "use a node on this machine, name its configuration file or add --root DIR",
                                registry, command_.local_reason));
}

Result<Client*> Call::client() {
  if (client_) return client_.get();
  HANSA_TRY(const std::string registry, selected_registry());
  if (!registry.empty() && command_.reach == Command::Reach::anywhere) {
    HANSA_TRY(Remote remote, remembered_remote(registry, tls_files_of(*this)));
    HANSA_RETURN_IF_ERROR(add_docker_login(remote));
    client_ = Client::on_network(std::move(remote));
    if (!has("--registry") && ::isatty(STDERR_FILENO) == 1) print_note("registry: " + client_->registry());
    return client_.get();
  }
  if (has("--ca-file") || has("--cert-file")) {
    return make_error(ErrorCode::invalid, "--ca-file and --cert-file need --registry or a default registry");
  }
  HANSA_TRY(const config::Config node, config());
  auto local = Client::on_socket(server::node_directory(node));
  if (!local) {
    Error error = std::move(local).error();
    if (is_not_running(error)) error.message += "; this command needs a running server (hansa serve)";
    if (is_not_running(error) && !has("CONFIG") && !has("--root")) {
      error.message += "\nMost commands can also use a registry on another machine, after `hansa login HOST`";
    }
    return error;
  }
  client_ = *std::move(local);
  return client_.get();
}

Result<Json> Call::send(const Request& request) {
  HANSA_TRY(Client* const server, client());
  return server->send(request);
}

Result<Json> Call::stream(const Request& request, const Printer& on_line) {
  HANSA_TRY(Client* const server, client());
  return server->stream(request, on_line);
}

Result<void> Call::for_each_page(Request request, const std::function<bool(const Json&)>& wants_more) {
  HANSA_TRY(Client* const server, client());
  return server->for_each_page(std::move(request), wants_more);
}

Result<Json> Call::collect(Request request, FieldName name) {
  Json all = Json::array();
  HANSA_RETURN_IF_ERROR(for_each_page(std::move(request), [&](const Json& page) {
    for (const Json& item : json_member(page, name.text)) {
      if (item.is_object()) all.push_back(item);
    }
    return true;
  }));
  return all;
}

void Call::print(const Json& answer, const Printer& for_people) const {
  json() ? print_json(answer) : for_people(answer);
}

void Call::print(const Json& answer, const std::string& line) const {
  json() ? print_json(answer) : print_line(line);
}

void Call::print(const Json& answer, const Lines& lines) const {
  json() ? print_json(answer) : print_line(lines);
}

Result<void> Call::list(Request request, FieldName name, const Columns& columns) {
  HANSA_TRY(Json items, collect(std::move(request), name));
  json() ? print_json({{name.text, std::move(items)}}) : print_table(items, columns);
  return {};
}

}  // namespace hansa::cli
