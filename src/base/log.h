// The logging interface. There is no global logger. Each Node owns one and passes references to its components.
//
// A record has a level, a constant message and variable fields. `host/server` chooses the sink: JSON lines in
// zot's format, or text on a terminal. Never log a secret.
//
//   log.info("committed blob", {{"repository", name.text()}, {"bytes", size}});
//
// Thread safety: all methods may be called from any thread.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <source_location>
#include <string>
#include <string_view>
#include <variant>

namespace hansa {

class ProblemTable;

enum class LogLevel : std::uint8_t { debug, info, warn, error };

struct LogField {
  std::string_view key;  // A logger omits a field whose key is empty.
  std::variant<std::int64_t, std::uint64_t, double, bool, std::string, std::string_view> value;

  LogField(std::string_view k, std::string_view v) : key(k), value(std::string(v)) {}
  LogField(std::string_view k, const char* v) : key(k), value(std::string(v)) {}
  LogField(std::string_view k, std::string v) : key(k), value(std::move(v)) {}
  LogField(std::string_view k, bool v) : key(k), value(v) {}
  LogField(std::string_view k, int v) : key(k), value(static_cast<std::int64_t>(v)) {}
  LogField(std::string_view k, unsigned v) : key(k), value(static_cast<std::uint64_t>(v)) {}
  LogField(std::string_view k, long v) : key(k), value(static_cast<std::int64_t>(v)) {}
  LogField(std::string_view k, unsigned long v) : key(k), value(static_cast<std::uint64_t>(v)) {}
  LogField(std::string_view k, double v) : key(k), value(v) {}

  // Returns a field that does not copy `text`, for lines that every request writes. It is omitted if `text` is empty.
  static LogField view(std::string_view key, std::string_view text) {
    LogField field(text.empty() ? std::string_view() : key, false);
    field.value.emplace<std::string_view>(text);
    return field;
  }
  static LogField only_if(bool condition, LogField field) {
    if (!condition) field.key = {};
    return field;
  }
};

using LogFields = std::initializer_list<LogField>;

class Logger {
 public:
  virtual ~Logger() = default;
  virtual bool enabled(LogLevel level) const = 0;
  virtual void write(LogLevel level, std::string_view message, LogFields fields, const std::source_location& where) = 0;
  // Returns the node's lasting failures (problem.h), or null if nothing reports them, as in a command.
  virtual ProblemTable* problems() { return nullptr; }

  void debug(std::string_view message, LogFields fields = {},
             std::source_location where = std::source_location::current()) {
    if (enabled(LogLevel::debug)) write(LogLevel::debug, message, fields, where);
  }
  void info(std::string_view message, LogFields fields = {},
            std::source_location where = std::source_location::current()) {
    if (enabled(LogLevel::info)) write(LogLevel::info, message, fields, where);
  }
  void warn(std::string_view message, LogFields fields = {},
            std::source_location where = std::source_location::current()) {
    if (enabled(LogLevel::warn)) write(LogLevel::warn, message, fields, where);
  }
  void error(std::string_view message, LogFields fields = {},
             std::source_location where = std::source_location::current()) {
    if (enabled(LogLevel::error)) write(LogLevel::error, message, fields, where);
  }
};

// Discards all records. Used in tests.
class NullLogger final : public Logger {
 public:
  bool enabled(LogLevel) const override { return false; }
  void write(LogLevel, std::string_view, LogFields, const std::source_location&) override {}
};

}  // namespace hansa
