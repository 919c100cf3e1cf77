#include <yaml-cpp/eventhandler.h>

#include <fmt/core.h>
#include <yaml-cpp/yaml.h>

#include <optional>
#include <sstream>
#include <utility>

#include "base/strings.h"
#include "host/config/tree_bounds.h"
#include "host/config/value.h"
#include "host/config/yaml_stream.h"

namespace hansa::config {
namespace {

Error yaml_error(const YAML::Mark& mark, const std::string& reason) {
  std::string place;
  if (!mark.is_null()) {
    place = fmt::format("line {}, column {}: ", mark.line + 1, mark.column + 1);
  }
  return make_error(ErrorCode::invalid, Subject::config, "not valid YAML: " + place + reason);
}

Value scalar_of(const YAML::Node& node) {
  const std::string& text = node.Scalar();
  Value value{.kind = Value::Kind::text, .text = text, .items = {}, .fields = {}};
  const bool plain = node.Tag() == "?";
  if (plain && (text == "true" || text == "false")) value.kind = Value::Kind::boolean;
  return value;
}

Result<Value> convert(const YAML::Node& node, std::size_t depth, TreeBounds& bounds) {
  const auto counted = bounds.add_value(depth, node.IsScalar() ? std::string_view(node.Scalar()) : std::string_view());
  if (!counted) return yaml_error(node.Mark(), counted.error().message);
  switch (node.Type()) {
    case YAML::NodeType::Undefined:
    case YAML::NodeType::Null: return Value{};
    case YAML::NodeType::Scalar: return scalar_of(node);
    case YAML::NodeType::Sequence: {
      Value list{.kind = Value::Kind::list, .text = {}, .items = {}, .fields = {}};
      for (const auto& item : node) {
        HANSA_TRY(auto value, convert(item, depth + 1, bounds));
        list.items.push_back(std::move(value));
      }
      return list;
    }
    case YAML::NodeType::Map: break;
  }
  Value map{.kind = Value::Kind::map, .text = {}, .items = {}, .fields = {}};
  for (const auto& field : node) {
    if (!field.first.IsScalar()) return yaml_error(field.first.Mark(), "a key must be plain text");
    const auto below = bounds.add_key(depth, field.first.Scalar());
    if (!below) return yaml_error(field.first.Mark(), below.error().message);
    HANSA_TRY(auto value, convert(field.second, *below, bounds));
    auto added = add_field(map, field.first.Scalar(), std::move(value));
    if (!added) return yaml_error(field.first.Mark(), added.error().message);
  }
  return map;
}

// Bounds a first pass over the text, before a tree is built. On some malformed input, such as a stray comma, yaml-cpp
// 0.7 consumes nothing and reports empty documents forever. Throwing is the only way to stop its parser.
class Bounds final : public YAML::EventHandler {
 public:
  explicit Bounds(bool is_stream) : is_stream_(is_stream) {}

  void OnDocumentStart(const YAML::Mark& mark) override {
    const std::optional<int> previous = std::exchange(document_start_, mark.pos);
    if (previous && !is_stream_)
      throw YAML::ParserException(mark, "more than one document in the file, or a stray character");
    if (previous == mark.pos) throw YAML::ParserException(mark, "a stray character");
  }
  void OnNull(const YAML::Mark& mark, YAML::anchor_t) override { count(mark); }
  void OnAlias(const YAML::Mark& mark, YAML::anchor_t) override { count(mark); }
  void OnScalar(const YAML::Mark& mark, const std::string&, YAML::anchor_t, const std::string&) override {
    count(mark);
  }
  void OnSequenceStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t, YAML::EmitterStyle::value) override {
    open(mark);
  }
  void OnMapStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t, YAML::EmitterStyle::value) override {
    open(mark);
  }
  void OnSequenceEnd() override { --depth_; }
  void OnMapEnd() override { --depth_; }
  void OnDocumentEnd() override {}

 private:
  void open(const YAML::Mark& mark) {
    count(mark);
    if (const auto within = TreeBounds().add_value(depth_++); !within) {
      throw YAML::ParserException(mark, within.error().message);
    }
  }

  void count(const YAML::Mark& mark) {
    // Keys count as nodes too.
    if (++nodes_ > 2 * max_config_values) {
      throw YAML::ParserException(mark, fmt::format("too many values; the limit is {}", max_config_values));
    }
  }

  const bool is_stream_;
  std::optional<int> document_start_;
  std::size_t nodes_ = 0;
  std::size_t depth_ = 0;
};

std::vector<YAML::Node> load_within_bounds(const std::string& text, bool is_stream) {
  std::istringstream stream(text);
  YAML::Parser parser(stream);
  Bounds bounds(is_stream);
  while (parser.HandleNextDocument(bounds)) {
  }
  return YAML::LoadAll(text);
}

// Returns the position of `path` below `node`, or `here` if not even its first step exists. The position of a field is
// that of its key.
YAML::Mark mark_of_path(const YAML::Node& node, std::string_view path, const YAML::Mark& here) {
  if (path.starts_with('.')) path.remove_prefix(1);
  const std::string_view step = path.substr(0, path.find_first_of(".[", 1));
  std::size_t position = 0;
  for (const auto& child : node) {
    if (node.IsSequence() && step == fmt::format("[{}]", position++))
      return mark_of_path(child, path.substr(step.size()), child.Mark());
    if (node.IsMap() && child.first.IsScalar() && strings::equal_ignoring_case(child.first.Scalar(), step))
      return mark_of_path(child.second, path.substr(step.size()), child.first.Mark());
  }
  return here;
}

}  // namespace

Result<Value> parse_yaml(std::string_view text) {
  try {
    TreeBounds bounds;
    const auto documents = load_within_bounds(std::string(text), false);
    return documents.empty() ? Value{} : convert(documents[0], 0, bounds);
  } catch (const YAML::Exception& error) {
    return yaml_error(error.mark, error.msg);
  }
}

Result<std::vector<Value>> parse_yaml_stream(std::string_view text) {
  try {
    TreeBounds bounds;
    std::vector<Value> values;
    for (const YAML::Node& document : load_within_bounds(std::string(text), true)) {
      HANSA_TRY(Value value, convert(document, 0, bounds));
      values.push_back(std::move(value));
    }
    return values;
  } catch (const YAML::Exception& error) {
    return yaml_error(error.mark, error.msg);
  }
}

std::size_t line_of_path(std::string_view text, std::size_t document, std::string_view path) {
  // YAML refuses the surrogate pairs of JSON's escapes, and only the positions matter here.
  std::string plain(text);
  for (std::size_t at = plain.find("\\u"); at != std::string::npos; at = plain.find("\\u", at)) plain[at + 1] = 'n';
  try {
    const auto documents = load_within_bounds(plain, true);
    if (document >= documents.size()) return 0;
    const YAML::Mark mark = mark_of_path(documents[document], path, documents[document].Mark());
    return mark.is_null() ? 0 : static_cast<std::size_t>(mark.line) + 1;
  } catch (const YAML::Exception&) {
    return 0;
  }
}

}  // namespace hansa::config
