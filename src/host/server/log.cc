#include "host/server/log.h"

#include <fmt/core.h>

#include <fcntl.h>
#include <spdlog/sinks/basic_file_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <nlohmann/json.hpp>

#include <absl/time/time.h>

namespace hansa::server {
namespace {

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

struct FieldText {
  bool json;
  std::string operator()(std::int64_t value) const { return std::to_string(value); }
  std::string operator()(std::uint64_t value) const { return std::to_string(value); }
  std::string operator()(bool value) const { return value ? "true" : "false"; }
  std::string operator()(double value) const {
    std::array<char, 32> text{};
    std::snprintf(text.data(), text.size(), "%.9g", value);
    const bool number = value - value == 0;  // JSON cannot represent infinity or NaN.
    return number || !json ? text.data() : "null";
  }
  std::string operator()(const std::string& value) const {
    const bool plain =
        !value.empty() && std::ranges::all_of(value, is_printable) && value.find_first_of(" \"") == std::string::npos;
    return json || !plain ? json_string(value) : value;
  }
};

std::shared_ptr<spdlog::sinks::sink> make_sink(const LogOptions& options) {
  std::shared_ptr<spdlog::sinks::sink> sink;
  if (options.file.empty()) {
    sink = std::make_shared<spdlog::sinks::stdout_sink_st>();
  } else {
    // Create the file before spdlog does, so that only the owner can read it.
    const int made = ::open(options.file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (made >= 0) ::close(made);
    sink = std::make_shared<spdlog::sinks::basic_file_sink_st>(options.file);
  }
  sink->set_pattern("%v");
  return sink;
}

Result<std::shared_ptr<spdlog::sinks::sink>> open_sink(const LogOptions& options) {
  try {
    return make_sink(options);
  } catch (const spdlog::spdlog_ex& error) {
    return make_error(ErrorCode::io, Subject::config,
                      "failed to open the log file (log.output, log.audit): " + options.file + ": " + error.what());
  }
}

}  // namespace

std::string format_time(io::WallTime time) {
  const absl::Time instant = absl::FromUnixNanos(time.time_since_epoch().count());
  return absl::FormatTime("%E4Y-%m-%dT%H:%M:%E9SZ", instant, absl::UTCTimeZone());
}

std::string json_string(std::string_view text) {
  const auto special = [](char c) { return !is_printable(c) || c == '"' || c == '\\'; };
  if (std::ranges::any_of(text, special)) {
    return nlohmann::json(text).dump(-1, ' ', true, nlohmann::json::error_handler_t::replace);
  }
  std::string out = "\"";
  out += text;
  return out += '"';
}

Result<std::unique_ptr<ServerLog>> ServerLog::open(io::Clock& clock, LogOptions options) {
  std::unique_ptr<ServerLog> log(new ServerLog(clock, std::move(options)));
  HANSA_TRY(auto sink, open_sink(log->options_));
  {
    const MutexLock lock(log->mutex_);
    log->sink_ = std::move(sink);
  }
  return log;
}

ServerLog::~ServerLog() = default;

Result<void> ServerLog::reopen() {
  if (options_.file.empty()) return {};
  HANSA_TRY(auto fresh, open_sink(options_));
  const MutexLock lock(mutex_);
  sink_ = std::move(fresh);
  return {};
}

std::string ServerLog::json_line(LogLevel level, std::string_view message, LogFields fields,
                                 const std::source_location& where) const {
  std::string line = "{\"time\":\"" + format_time(clock_.wall()) + "\",\"level\":\"";
  line += level_name(level);
  line += "\",\"message\":" + json_string(message);
  for (const LogField& field : fields) {
    line += ',' + json_string(field.key) + ':' + std::visit(FieldText{.json = true}, field.value);
  }
  line += ",\"caller\":" + json_string(fmt::format("{}:{}", short_path(where.file_name()), where.line()));
  line += fmt::format(",\"goroutine\":{}}}", ::gettid());
  return line;
}

std::string ServerLog::text_line(LogLevel level, std::string_view message, LogFields fields) const {
  std::string line = format_time(clock_.wall()).substr(11, 12) + ' ';
  std::string name(level_name(level));
  std::ranges::transform(name, name.begin(), [](char c) { return static_cast<char>(c - 32); });
  name.resize(6, ' ');
  line += name;
  line += message;
  for (const LogField& field : fields) {
    if (field.key == "headers") continue;  // Too long for a terminal.
    line += "  " + std::string(field.key) + '=' + std::visit(FieldText{.json = false}, field.value);
  }
  return line;
}

void ServerLog::write(LogLevel level, std::string_view message, LogFields fields, const std::source_location& where) {
  const std::string line = options_.text ? text_line(level, message, fields) : json_line(level, message, fields, where);
  const spdlog::details::log_msg record({}, spdlog::level::info, line);
  const MutexLock lock(mutex_);
  try {
    sink_->log(record);
    sink_->flush();
  } catch (const spdlog::spdlog_ex& error) {
    // A full disk must not stop the registry.
    std::fprintf(stderr, "hansa: cannot write the log: %s\n", error.what());
  }
}

}  // namespace hansa::server
