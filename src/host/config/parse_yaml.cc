#include <yaml-cpp/eventhandler.h>

#include <fmt/core.h>
#include <yaml-cpp/yaml.h>

#include <sstream>

#include "host/config/tree_bounds.h"
#include "host/config/value.h"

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
  void OnDocumentStart(const YAML::Mark& mark) override {
    if (++documents_ > 1) throw YAML::ParserException(mark, "more than one document in the file, or a stray character");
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

  std::size_t documents_ = 0;
  std::size_t nodes_ = 0;
  std::size_t depth_ = 0;
};

YAML::Node load_within_bounds(const std::string& text) {
  std::istringstream stream(text);
  YAML::Parser parser(stream);
  Bounds bounds;
  while (parser.HandleNextDocument(bounds)) {
  }
  return YAML::Load(text);
}

}  // namespace

Result<Value> parse_yaml(std::string_view text) {
  try {
    TreeBounds bounds;
    return convert(load_within_bounds(std::string(text)), 0, bounds);
  } catch (const YAML::Exception& error) {
    return yaml_error(error.mark, error.msg);
  }
}

}  // namespace hansa::config
