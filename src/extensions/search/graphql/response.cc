#include "extensions/search/graphql/response.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>

#include "base/bytes.h"

namespace hansa::graphql {
namespace {

constexpr std::string_view errors_start = R"(},"errors":[)";
constexpr std::string_view errors_end = "]}";

bool is_plain_json(char byte) {
  const auto code = static_cast<unsigned char>(byte);
  return code >= 0x20 && code < 0x80 && byte != '"' && byte != '\\';
}

void append_json_string(std::string& json, std::string_view text) {
  json += '"';
  const auto plain = static_cast<std::size_t>(std::ranges::find_if_not(text, is_plain_json) - text.begin());
  json += text.substr(0, plain);
  text.remove_prefix(plain);
  const bool valid = text.empty() || is_utf8(text);
  for (const char byte : text) {
    const auto code = static_cast<unsigned char>(byte);
    if (code < 0x20) {
      json += "\\u00" + hex_encode(as_bytes({&byte, 1}));
    } else if (code >= 0x80 && !valid) {
      json += "\\ufffd";
    } else {
      if (byte == '"' || byte == '\\') json += '\\';
      json += byte;
    }
  }
  json += '"';
}

// Adds a comma unless `json` ends at the start of an object or array.
void append_separator(std::string& json) {
  if (!json.empty() && json.back() != '{' && json.back() != '[') json += ',';
}

// `path` has the elements of a JSON array, or is empty.
void append_error(std::string& json, const QueryError& error, std::string_view path) {
  append_separator(json);
  json += R"({"message":)";
  append_json_string(json, error.message);
  if (!path.empty()) json.append(R"(,"path":[)").append(path) += ']';
  if (error.location) {
    json += R"(,"locations":[{"line":)" + std::to_string(error.location->line) + R"(,"column":)" +
            std::to_string(error.location->column) + "}]";
  }
  json += R"(,"extensions":{"code":)";
  append_json_string(json, error.code);
  json += "}}";
}

std::string response_without_data(const std::string& errors) {
  return R"({"errors":[)" + errors + R"(],"data":null})";
}

}  // namespace

std::string request_error_response(const std::vector<QueryError>& errors) {
  std::string json;
  for (const QueryError& error : errors) append_error(json, error, {});
  return response_without_data(json);
}

void ResponseWriter::add(const Field& field, const Output& output) {
  if (failed_) return;
  failed_ = !write_member(field, output) || !may_continue();
  // Otherwise finish() might have to copy the whole response.
  if (!failed_) data_.reserve(data_.size() + errors_start.size() + errors_.size() + errors_end.size());
}

std::string ResponseWriter::finish() && {
  if (too_large_) {
    return request_error_response(
        {{fmt::format("the response is too large (the limit is {} bytes); request a smaller page or fewer fields",
                      max_response_bytes),
          limit_exceeded}});
  }
  if (failed_) return response_without_data(errors_);
  if (errors_.empty()) return std::move(data_ += "}}");
  return std::move(data_.append(errors_start).append(errors_).append(errors_end));
}

bool ResponseWriter::write_member(const Field& field, const Output& output) {
  append_separator(data_);
  data_.append(1, '"').append(field.key).append("\":");  // The grammar allows nothing in a name that needs escaping.
  path_.emplace_back(field.key);
  const bool written = write_value(field, field.definition->type.get(), output);
  path_.pop_back();
  return written;
}

bool ResponseWriter::write_value(const Field& field, Type type, const Output& output) {
  if (!may_continue()) return false;
  const std::size_t start = data_.size();
  if (std::holds_alternative<std::monostate>(output.value)) {
    if (type.is_non_null()) return fail(field, {"the field " + in_quotes(field.name()) + " is null", internal_error});
  } else if (write_present(field, type.nullable(), output)) {
    return true;
  } else if (type.is_non_null() || !may_continue()) {
    return false;
  }
  discarded_ += data_.size() - start;
  data_.resize(start);
  data_ += "null";
  return true;
}

bool ResponseWriter::write_present(const Field& field, Type type, const Output& output) {
  if (const auto* error = std::get_if<QueryError>(&output.value)) return fail(field, *error);
  const auto* elements = std::get_if<Output::List>(&output.value);
  const auto* resolve = std::get_if<Output::Object>(&output.value);
  const bool is_object = !type.is_list() && type.named->kind == TypeDefinition::Kind::object;
  if (type.is_list() != (elements != nullptr) || is_object != (resolve != nullptr)) {
    return fail(field, {"the field " + in_quotes(field.name()) + " has a value of the wrong type", internal_error});
  }
  if (elements != nullptr) return write_list(field, type.unwrapped(), *elements);
  if (resolve != nullptr) return write_object(field, *type.named, *resolve);
  if (const auto* boolean = std::get_if<bool>(&output.value)) {
    data_ += *boolean ? "true" : "false";
  } else if (const auto* integer = std::get_if<std::int64_t>(&output.value)) {
    data_ += std::to_string(*integer);
  } else if (const auto* text = std::get_if<std::string_view>(&output.value)) {
    append_json_string(data_, *text);
  } else {
    append_json_string(data_, std::get<std::string>(output.value));
  }
  return true;
}

bool ResponseWriter::write_object(const Field& field, const TypeDefinition& type, const Output::Object& resolve) {
  data_ += '{';
  for (const Field& member : field.fields) {
    if (!write_member(member, member.name() == "__typename" ? Output(type.name) : resolve(member.name()))) return false;
  }
  data_ += '}';
  return true;
}

bool ResponseWriter::write_list(const Field& field, Type element, const Output::List& elements) {
  data_ += '[';
  for (std::size_t i = 0; i < elements.size; ++i) {
    append_separator(data_);
    path_.emplace_back(i);
    const bool written = write_value(field, element, elements.element(i));
    path_.pop_back();
    if (!written) return false;
  }
  data_ += ']';
  return true;
}

bool ResponseWriter::fail(const Field& field, QueryError error) {
  if (++error_count_ > max_errors) return false;
  std::string path;
  for (const auto& step : path_) {
    append_separator(path);
    if (const auto* key = std::get_if<std::string_view>(&step)) {
      append_json_string(path, *key);
    } else {
      path += std::to_string(std::get<std::size_t>(step));
    }
  }
  error.location = locate(document_, field.offset);
  append_error(errors_, error, path);
  return false;
}

bool ResponseWriter::may_continue() {
  const std::size_t written = data_.size() + errors_.size() + discarded_;
  if (too_large_ || written <= granted_) return !too_large_;
  granted_ = std::min(written + response_step_bytes, max_response_bytes);
  too_large_ = written > max_response_bytes || (may_grow_ && !may_grow_(granted_));
  return !too_large_;
}

}  // namespace hansa::graphql
