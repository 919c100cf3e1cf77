#include "host/server/log.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <nlohmann/json.hpp>

#include <absl/time/time.h>

#include "host/server/log_writer.h"
#include "host/server/service_manager.h"

namespace hansa::server {
namespace {

constexpr std::size_t usual_line_bytes = 1000;  // glibc serves larger blocks more slowly.

std::string_view level_name(LogLevel level) {
  switch (level) {
    case LogLevel::debug: return "debug";
    case LogLevel::info: return "info";
    case LogLevel::warn: return "warn";
    case LogLevel::error: return "error";
  }
  return "info";
}

// Returns the path relative to the project root, such as "src/node/node.cc".
std::string_view short_path(std::string_view path) {
  const std::size_t at = path.rfind("/src/");
  return at == std::string_view::npos ? path : path.substr(at + 1);
}

// Only printable ASCII is written unescaped. Clients control the text, and C1 terminal controls are valid UTF-8.
bool is_printable(char c) {
  return c >= 0x20 && c < 0x7F;
}

// Appends `text` as a quoted JSON string of printable ASCII. Invalid UTF-8 is replaced.
void append_quoted(std::string& line, std::string_view text) {
  unsigned unprintable = 0;
  unsigned escapes = 0;
  for (const char c : text) {  // Without branches, the compiler vectorizes this loop.
    unprintable += static_cast<unsigned>(!is_printable(c));
    escapes += static_cast<unsigned>(c == '"') + static_cast<unsigned>(c == '\\');
  }
  if (unprintable > 0) {
    line += nlohmann::json(text).dump(-1, ' ', true, nlohmann::json::error_handler_t::replace);
    return;
  }
  line += '"';
  if (escapes == 0) {
    line += text;
  } else {
    const std::size_t start = line.size();
    line.resize(start + text.size() + escapes, '\\');
    char* out = line.data() + start;
    for (const char c : text) {
      if (c == '"' || c == '\\') ++out;
      *out++ = c;
    }
  }
  line += '"';
}

template <class Integer>
void append_integer(std::string& line, Integer value) {
  std::array<char, 24> digits{};
  const char* end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
  line.append(digits.data(), static_cast<std::size_t>(end - digits.data()));
}

void append_time(std::string& line, io::WallTime time) {
  // The calendar costs as much as the rest of a line, so each thread remembers its latest second.
  thread_local std::chrono::seconds second = std::chrono::seconds::min();
  thread_local std::array<char, sizeof "2026-08-01T10:00:00" - 1> second_text{};
  if (const auto now = std::chrono::floor<std::chrono::seconds>(time.time_since_epoch()); now != second) {
    second = now;
    absl::FormatTime("%E4Y-%m-%dT%H:%M:%S", absl::FromUnixSeconds(now.count()), absl::UTCTimeZone())
        .copy(second_text.data(), second_text.size());
  }
  line.append(second_text.data(), second_text.size());
  // An added second gives the fraction its leading zeros, and the point replaces that digit.
  const std::size_t point = line.size();
  append_integer(line, (time.time_since_epoch() - second + std::chrono::seconds(1)).count());
  line[point] = '.';
  line += 'Z';
}

struct AppendField {
  std::string& line;
  bool json;
  void operator()(std::int64_t value) const { append_integer(line, value); }
  void operator()(std::uint64_t value) const { append_integer(line, value); }
  void operator()(bool value) const { line += value ? "true" : "false"; }
  void operator()(double value) const {
    std::array<char, 32> text{};
    const auto [end, error] = std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::fixed);
    if (json && value - value != 0) {
      line += "null";  // JSON cannot represent infinity or NaN.
    } else if (error == std::errc()) {
      line.append(text.data(), end);
    } else {
      line.append(text.data(), std::to_chars(text.data(), text.data() + text.size(), value).ptr);
    }
  }
  void operator()(std::string_view value) const {
    if (json || value.empty() || !std::ranges::all_of(value, is_printable) || value.contains(' ') ||
        value.contains('"')) {
      append_quoted(line, value);
    } else {
      line += value;
    }
  }
};

std::string json_log_line(io::WallTime time, LogLevel level, std::string_view message, LogFields fields,
                          const std::source_location& where) {
  thread_local const pid_t thread = ::gettid();
  std::string line;
  line.reserve(usual_line_bytes);
  line += R"({"time":")";
  append_time(line, time);
  line += R"(","level":")";
  line += level_name(level);
  line += R"(","message":)";
  append_quoted(line, message);
  for (const LogField& field : fields) {
    if (field.key.empty()) continue;
    line += ",\"";
    line += field.key;  // A key is a constant that needs no escaping.
    line += "\":";
    std::visit(AppendField{.line = line, .json = true}, field.value);
  }
  line += R"(,"caller":)";
  append_quoted(line, short_path(where.file_name()));
  line.back() = ':';
  append_integer(line, where.line());
  line += R"(","goroutine":)";
  append_integer(line, thread);
  line += "}\n";
  return line;
}

std::string text_log_line(io::WallTime time, LogLevel level, std::string_view message, LogFields fields) {
  std::string line = format_time(time).substr(11, 12) + ' ';
  std::string name(level_name(level));
  std::ranges::transform(name, name.begin(), [](char c) { return static_cast<char>(c - 32); });
  name.resize(6, ' ');
  line += name;
  line += message;
  for (const LogField& field : fields) {
    if (field.key.empty() || field.key == "headers") continue;  // The headers are too long for a terminal.
    line += "  " + std::string(field.key) + '=';
    std::visit(AppendField{.line = line, .json = false}, field.value);
  }
  return line + '\n';
}

}  // namespace

std::string format_time(io::WallTime time) {
  std::string text;
  append_time(text, time);
  return text;
}

Result<std::unique_ptr<ServerLog>> ServerLog::open(io::Clock& clock, LogOptions options) {
  std::unique_ptr<ServerLog> log(new ServerLog(clock, std::move(options)));
  HANSA_RETURN_IF_ERROR(log->reopen());
  return log;
}

ServerLog::ServerLog(io::Clock& clock, LogOptions options)
    : clock_(clock),
      options_(std::move(options)),
      to_journal_(options_.file.empty() && is_journal(options_.standard_error ? STDERR_FILENO : STDOUT_FILENO)),
      level_(options_.level),
      writer_(std::make_unique<LogWriter>(options_.standard_error ? STDERR_FILENO : STDOUT_FILENO,
                                          [this](std::uint64_t lost) {
                                            return format(LogLevel::error, "failed to write earlier lines of this log",
                                                          {{"count", lost}}, std::source_location::current());
                                          })) {}

ServerLog::~ServerLog() = default;

Result<void> ServerLog::reopen() {
  if (options_.file.empty()) return {};
  return writer_->open(options_.file);
}

std::string ServerLog::failure() const {
  return writer_->failure();
}

std::uint64_t ServerLog::lost_lines() const {
  return writer_->lost_lines();
}

std::string ServerLog::format(LogLevel level, std::string_view message, LogFields fields,
                              const std::source_location& where) const {
  std::string line = options_.text ? text_log_line(clock_.wall(), level, message, fields)
                                   : json_log_line(clock_.wall(), level, message, fields, where);
  if (to_journal_) line.insert(0, journal_prefix(level));
  return line;
}

void ServerLog::write(LogLevel level, std::string_view message, LogFields fields, const std::source_location& where) {
  writer_->write(format(level, message, fields, where));
}

void ServerLog::Batched::write(LogLevel level, std::string_view message, LogFields fields,
                               const std::source_location& where) {
  if (level > LogLevel::info) {
    log_.write(level, message, fields, where);
    return;
  }
  log_.writer_->write_soon(log_.format(level, message, fields, where));
}

}  // namespace hansa::server
