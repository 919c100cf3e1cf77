#include "host/cli/command_parts.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <filesystem>

#include "base/json.h"
#include "base/size_text.h"
#include "host/admin/admin_socket.h"

namespace hansa::cli {
namespace {

constexpr const char* zero_time = "0001-01-01T00:00:00Z";  // As in zot, it stands for "never".

// Labels and names come from users, so anything that a terminal could interpret is shown as a JSON escape.
std::string table_cell(const Json& value) {
  if (value.is_null() || value.empty()) return "-";
  if (value == zero_time) return "never";
  if (value.is_array()) {
    std::string text;
    for (const auto& item : value) text += (text.empty() ? "" : " ") + table_cell(item);
    return text;
  }
  const std::string escaped = value.dump(-1, ' ', true);
  return value.is_string() ? escaped.substr(1, escaped.size() - 2) : escaped;
}

}  // namespace

int fail(const Error& error) {
  std::string text = error.message;
  for (std::size_t at = text.find('\n'); at != std::string::npos; at = text.find('\n', at + 1)) {
    text.insert(at + 1, "hansa: ");
  }
  std::fprintf(stderr, "hansa: %s\n", text.c_str());
  return command_failed;
}

int print_notes(const Result<std::vector<std::string>>& notes) {
  if (!notes) return fail(notes.error());
  for (const auto& note : *notes) std::printf("%s\n", note.c_str());
  return 0;
}

std::string absolute_path(const std::string& file) {
  return std::filesystem::absolute(file).lexically_normal().string();
}

Result<config::Config> load_or_default(const std::string& file) {
  if (file.empty()) {
    HANSA_TRY(const auto state, config::default_state_directory());
    return config::built_in(state);
  }
  HANSA_TRY(config::Config loaded, config::load(file));
  if (!loaded.cache_node) return loaded;
  return make_error(ErrorCode::invalid, file + ": is the file of a cache node; run this command on a store node");
}

config::Config built_in_at(const std::string& root) {
  return config::built_in(std::filesystem::absolute(root).lexically_normal().string());
}

Result<std::unique_ptr<server::ServerLog>> quiet_log(io::Clock& clock) {
  return server::ServerLog::open(clock, {.level = LogLevel::warn, .file = {}, .text = true});
}

Result<Json> ask_in_json(const std::string& root, const std::string& command, const Json& request) {
  auto answer = admin::request_answer(root, command + " " + format_json(request));
  if (!answer) {
    Error error = std::move(answer).error();
    if (error.code == ErrorCode::not_found) error.message += "; this command needs a running server (hansa serve)";
    return error;
  }
  auto json = parse_json(*answer);
  if (!json.is_object()) return make_error(ErrorCode::corrupt, "the server's answer is not a JSON object");
  return json;
}

void print_table(const Json& items, const Columns& columns) {
  std::vector<std::string> lines(items.size() + 1);
  for (const auto& [heading, field] : columns) {
    const std::size_t longest = std::ranges::max(lines, {}, &std::string::size).size();
    for (std::size_t row = 0; row < lines.size(); ++row) {
      if (longest > 0) lines[row].resize(longest + 2, ' ');
      lines[row] += row == 0 ? heading : table_cell(items[row - 1].value(field, Json()));
    }
  }
  for (const std::string& line : lines) std::puts(line.c_str());
}

std::string format_size(std::uint64_t bytes) {
  return size_text(bytes);
}

std::string format_count(std::uint64_t count, const char* one, const char* several) {
  return fmt::format("{} {}", count, count == 1 ? one : several);
}

}  // namespace hansa::cli
