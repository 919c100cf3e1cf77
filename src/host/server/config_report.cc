#include "host/server/config_report.h"

#include <sys/socket.h>
#include <sys/time.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "base/json.h"
#include "host/server/data_directory.h"

namespace hansa::server {
namespace {

constexpr std::string_view fixed_keys_verb = "fixed-keys";
constexpr timeval fixed_keys_timeout{.tv_sec = 5, .tv_usec = 0};

io::Task<Result<std::string>> answer_fixed_keys(const config::Fingerprints* fixed) {
  co_return format_json(*fixed);
}

// Unlike the other commands, `hansa verify` does not need the server, so it must not hang with it.
std::string ask_for_fixed_keys(const std::string& directory) {
  const auto socket = admin::open_request(directory, fixed_keys_verb);
  if (!socket) return {};
  ::setsockopt(socket->get(), SOL_SOCKET, SO_RCVTIMEO, &fixed_keys_timeout, sizeof fixed_keys_timeout);
  std::string response;
  std::array<char, 4096> buffer{};
  while (true) {
    const ssize_t got = ::recv(socket->get(), buffer.data(), buffer.size(), 0);
    if (got <= 0) return response;
    response.append(buffer.data(), static_cast<std::size_t>(got));
  }
}

}  // namespace

void ConfigReport::log_warnings(const config::Config& config) const {
  for (const std::string& warning : config.warnings) {
    log_.warn("configuration warning", {{"path", config.file}, {"warning", warning}});
  }
}

void ConfigReport::log_reload(const config::Config& fresh, const std::vector<std::string_view>& held) {
  log_warnings(fresh);
  const auto is_held = [&held](const auto& entry) {
    return std::ranges::any_of(held,
                               [&entry](std::string_view section) { return config::is_within(entry.first, section); });
  };
  std::erase_if(reloaded_, [&is_held](const auto& entry) { return !is_held(entry); });
  for (const auto& entry : fresh.key_values.reloaded) {
    if (!is_held(entry)) reloaded_.insert(entry);
  }
  std::vector<std::string> waiting = config::changed_keys(fixed_, fresh.key_values.fixed);
  for (std::string& key : config::changed_keys(reloaded_, fresh.key_values.reloaded)) waiting.push_back(std::move(key));
  if (waiting.empty()) return;
  std::string keys;
  for (const std::string& key : waiting) keys += (keys.empty() ? "" : ", ") + key;
  log_.warn("some configuration changes take effect only after a restart", {{"path", fresh.file}, {"keys", keys}});
}

admin::Verbs ConfigReport::admin_verbs() const {
  return {{std::string(fixed_keys_verb), [this](const std::string&) { return answer_fixed_keys(&fixed_); }}};
}

std::vector<std::string> keys_awaiting_restart_of_server(const config::Config& config) {
  constexpr std::string_view prefix = "answer ";
  const std::string response = config.cache_node ? std::string() : ask_for_fixed_keys(node_directory(config));
  if (!response.starts_with(prefix)) return {};
  const auto values = parse_json(response.substr(prefix.size()));
  if (!values.is_object()) return {};
  config::Fingerprints running;
  for (const auto& entry : values.items()) {
    if (entry.value().is_string()) running[entry.key()] = entry.value().get<std::string>();
  }
  return config::changed_keys(running, config.key_values.fixed);
}

}  // namespace hansa::server
