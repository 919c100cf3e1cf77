#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include <sstream>

#include "config/value.h"

namespace hansa::config {
namespace {

Error bad(const YAML::Mark& mark, const std::string& why) {
  std::string place;
  if (!mark.is_null()) {
    place = "line " + std::to_string(mark.line + 1) + ", column " + std::to_string(mark.column + 1) + ": ";
  }
  return make_error(ErrorCode::invalid, Subject::config, "not valid YAML: " + place + why);
}

Value scalar_of(const YAML::Node& node) {
  const std::string& text = node.Scalar();
  Value value{.kind = Value::Kind::text, .text = text, .items = {}, .fields = {}};
  const bool plain = node.Tag() == "?";
  if (plain && (text == "true" || text == "false")) value.kind = Value::Kind::boolean;
  return value;
}

// Aliases make a node appear many times: what counts is the tree that comes out.
Result<Value> convert(const YAML::Node& node, std::size_t depth, std::size_t& count) {
  if (depth > max_config_depth) return bad(node.Mark(), "nested too deep");
  if (++count > max_config_values) return bad(node.Mark(), "too many values (aliases count where they are used)");
  switch (node.Type()) {
    case YAML::NodeType::Undefined:
    case YAML::NodeType::Null: return Value{};
    case YAML::NodeType::Scalar: return scalar_of(node);
    case YAML::NodeType::Sequence: {
      Value list{.kind = Value::Kind::list, .text = {}, .items = {}, .fields = {}};
      for (const auto& item : node) {
        HANSA_TRY(auto value, convert(item, depth + 1, count));
        list.items.push_back(std::move(value));
      }
      return list;
    }
    case YAML::NodeType::Map: break;
  }
  Value map{.kind = Value::Kind::map, .text = {}, .items = {}, .fields = {}};
  for (const auto& field : node) {
    if (!field.first.IsScalar()) return bad(field.first.Mark(), "a key must be plain text");
    HANSA_TRY(auto value, convert(field.second, depth + 1, count));
    auto added = add_field(map, field.first.Scalar(), std::move(value));
    if (!added) return bad(field.first.Mark(), added.error().message);
  }
  return map;
}

// On some broken input, a stray comma for one, yaml-cpp 0.7 takes nothing and tells of empty documents without end. So
// a text is gone through within bounds before a tree is made of it. Throwing is the only way to stop that parser.
class Bounds final : public YAML::EventHandler {
 public:
  void OnDocumentStart(const YAML::Mark& mark) override {
    if (++documents_ > 1) throw YAML::ParserException(mark, "more than one document in the file, or a stray sign");
  }
  void OnNull(const YAML::Mark& mark, YAML::anchor_t) override { count(mark); }
  void OnAlias(const YAML::Mark& mark, YAML::anchor_t) override { count(mark); }
  void OnScalar(const YAML::Mark& mark, const std::string&, YAML::anchor_t, const std::string&) override {
    count(mark);
  }
  void OnSequenceStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t, YAML::EmitterStyle::value) override {
    count(mark);
  }
  void OnMapStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t, YAML::EmitterStyle::value) override {
    count(mark);
  }
  void OnSequenceEnd() override {}
  void OnMapEnd() override {}
  void OnDocumentEnd() override {}

 private:
  void count(const YAML::Mark& mark) {
    if (++nodes_ > 2 * max_config_values) throw YAML::ParserException(mark, "too many values");  // keys count here
  }

  std::size_t documents_ = 0;
  std::size_t nodes_ = 0;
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
    std::size_t count = 0;
    return convert(load_within_bounds(std::string(text)), 0, count);
  } catch (const YAML::Exception& error) {
    return bad(error.mark, error.msg);
  }
}

}  // namespace hansa::config
