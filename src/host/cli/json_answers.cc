#include "host/cli/json_answers.h"

#include <algorithm>
#include <cstddef>
#include <cstdio>

#include "base/json.h"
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

Result<Json> ask_in_json(const std::string& root, const std::string& command, const Json& request) {
  auto answer = admin::request_answer(root, command + " " + format_json(request));
  if (!answer) {
    Error error = std::move(answer).error();
    if (error.code == ErrorCode::not_found)
      error.message += "; hansa " + command + " needs a running server (hansa serve)";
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

}  // namespace hansa::cli
