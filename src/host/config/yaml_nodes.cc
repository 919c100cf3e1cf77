#include "host/config/yaml_nodes.h"

#include <fmt/core.h>

#include <yaml.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/user_text.h"
#include "host/config/tree_bounds.h"

namespace hansa::config {
namespace {

Error yaml_mistake(YamlPlace place, std::string problem) {
  return yaml_error_at(place, make_error(ErrorCode::invalid, Subject::config, std::move(problem)));
}

YamlPlace place_of_mark(const yaml_mark_t& mark) {
  return {.line = mark.line + 1, .column = mark.column + 1};
}

template <class Char>
std::string_view yaml_text(const Char* text) {
  return text == nullptr ? "" : reinterpret_cast<const char*>(text);
}

// Returns libyaml's error, with a remedy for the common mistakes.
Error yaml_syntax_error(const yaml_parser_t& parser, std::string_view text) {
  const std::string problem(parser.problem == nullptr ? "out of memory" : parser.problem);
  if (parser.error == YAML_READER_ERROR) {
    return make_error(ErrorCode::invalid, Subject::config,
                      fmt::format("not valid YAML: line {}: {}; save the file as UTF-8, without control characters",
                                  line_at(text, parser.problem_offset), problem));
  }
  const std::string_view context = yaml_text(parser.context);
  const YamlPlace place = place_of_mark(parser.problem_mark);
  const YamlPlace start = place_of_mark(parser.context_mark);
  if (context.ends_with("quoted scalar") && problem.starts_with("found unexpected")) {
    return yaml_mistake(start, "this quote is never closed");
  }
  if (problem.contains("tab character")) return yaml_mistake(place, "found a tab; indent with spaces");
  if (problem.contains("cannot start any token")) {
    return yaml_mistake(place, "found a tab, or one of @`%|> before a value; indent with spaces, or quote the value");
  }
  if (problem.contains("<document start>")) return yaml_mistake(place, "a stray character, or a wrong indentation");
  std::string message = problem;
  // Text that is copied from a web page may have these, and they look like spaces.
  if (const std::size_t at = text.find("\xC2\xA0"); at != std::string_view::npos && line_at(text, at) <= place.line) {
    message += fmt::format(" (line {} has a no-break space, which YAML does not read as a space)", line_at(text, at));
  }
  if (!context.empty()) message += fmt::format(" {} that starts in line {}", context, start.line);
  if (context.ends_with("alias") || context.ends_with("anchor")) message += "; quote a value that starts with * or &";
  if (problem.contains("escape")) message += "; a backslash needs single quotes";
  if (problem.starts_with("mapping values")) message += "; check the indentation, or quote a value with \": \"";
  return yaml_mistake(place, message);
}

// Returns the name of a tag of YAML's core schema, or empty text without a tag. Any other tag is probably a value that
// starts with '!', which would be lost.
Result<std::string_view> yaml_core_tag(const yaml_char_t* given, YamlPlace place) {
  if (given == nullptr) return std::string_view();
  for (const std::string_view name : {"str", "int", "float", "bool", "null", "seq", "map", "merge"}) {
    if (yaml_text(given) == fmt::format("tag:yaml.org,2002:{}", name)) return name;
  }
  return yaml_mistake(place, "found an unknown tag; quote a value that starts with !");
}

// Replaces the merge key of `map` with the pairs that it names. Own keys take precedence, and then earlier sources.
// Returns the number of pairs that it has looked at, and stops beyond `most`.
Result<std::size_t> merge_yaml_pairs(YamlNode& map, std::size_t most) {
  const auto is_merge = [](const YamlNode::Pair& pair) { return pair.key->is_merge_key; };
  const auto found = std::ranges::find_if(map.pairs, is_merge);
  if (found == map.pairs.end()) return 0;
  const YamlNode::Pair merge = *found;  // NOLINT(performance-unnecessary-copy-initialization): it is erased next.
  if (std::erase_if(map.pairs, is_merge) > 1) {
    return yaml_mistake(merge.key->place, "the key \"<<\" appears twice; write <<: [*first, *second]");
  }
  std::set<std::string> taken;
  for (const auto& pair : map.pairs) taken.insert(lower(pair.key->text));
  std::size_t seen = 0;
  for (const auto& source : merge.value->kind == Value::Kind::list ? merge.value->items : std::vector{merge.value}) {
    if (source->kind != Value::Kind::map) {
      return yaml_mistake(merge.key->place, "the key \"<<\" needs an object or a list of objects, as in <<: *usual");
    }
    // A long key costs as much as several short ones.
    for (const auto& pair : source->pairs) seen += 1 + pair.key->text.size() / 256;
    if (++seen > most) break;
    for (const auto& pair : source->pairs) {
      if (!taken.contains(lower(pair.key->text))) map.pairs.push_back(pair);
    }
    for (const auto& pair : source->pairs) taken.insert(lower(pair.key->text));
  }
  return seen;
}

// Builds the nodes from libyaml's events. Its own loader has no limits, and lets a node contain itself.
class YamlComposer {
 public:
  Result<void> take(const yaml_event_t& event) {
    const YamlPlace place = place_of_mark(event.start_mark);
    switch (event.type) {
      case YAML_DOCUMENT_START_EVENT: anchors_.clear(); return {};
      case YAML_SCALAR_EVENT: return scalar(event, place);
      case YAML_ALIAS_EVENT: return alias(yaml_text(event.data.alias.anchor), place);
      case YAML_SEQUENCE_START_EVENT:
        return open(Value::Kind::list, event.data.sequence_start.anchor, event.data.sequence_start.tag, place);
      case YAML_MAPPING_START_EVENT:
        return open(Value::Kind::map, event.data.mapping_start.anchor, event.data.mapping_start.tag, place);
      case YAML_SEQUENCE_END_EVENT:
      case YAML_MAPPING_END_EVENT: return close();
      default: return {};
    }
  }

  // If a closing quote is missing, the next opening quote ends the value, and the parser fails only after that.
  std::optional<Error> runaway_quote(std::size_t failed_line) const {
    if (!long_quote_ || long_quote_->second != failed_line) return std::nullopt;
    return yaml_mistake(long_quote_->first,
                        fmt::format("this quote is not closed before line {}, which is then malformed", failed_line));
  }

  // Only a list or an object in brackets can be incomplete at the end of the text.
  std::optional<Error> open_bracket() const {
    if (levels_.empty()) return std::nullopt;
    return yaml_mistake(levels_.back().node.place, "this bracket is never closed");
  }

  std::vector<YamlNode::Shared> take_documents() { return std::move(documents_); }

 private:
  static constexpr std::size_t max_nodes = 2 * max_config_values;  // Keys are nodes too.

  struct Level {
    YamlNode node;
    std::string anchor;
    YamlNode::Shared key = nullptr;  // Of the next pair.
  };

  Result<void> scalar(const yaml_event_t& event, YamlPlace place) {
    const auto& given = event.data.scalar;
    HANSA_TRY(const std::string_view tag, yaml_core_tag(given.tag, place));
    YamlNode node{.kind = Value::Kind::text, .place = place};
    node.text.assign(reinterpret_cast<const char*>(given.value), given.length);
    const std::string& text = node.text;
    const bool is_plain = tag.empty() && given.style == YAML_PLAIN_SCALAR_STYLE;
    const bool spells_null = text.empty() || text == "~" || text == "null" || text == "Null" || text == "NULL";
    if ((is_plain || tag == "null") && spells_null) node.kind = Value::Kind::null;
    if ((is_plain || tag == "bool") && (text == "true" || text == "false")) node.kind = Value::Kind::boolean;
    node.is_merge_key = (is_plain || tag == "merge") && text == "<<";
    const bool is_quoted =
        given.style == YAML_SINGLE_QUOTED_SCALAR_STYLE || given.style == YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    if (is_quoted && event.end_mark.line > event.start_mark.line) long_quote_ = {place, event.end_mark.line + 1};
    return finish(std::move(node), std::string(yaml_text(given.anchor)));
  }

  Result<void> alias(std::string_view name, YamlPlace place) {
    const auto found = anchors_.find(name);
    if (found != anchors_.end()) return attach(found->second, place);
    return yaml_mistake(place, "this alias follows no complete anchor of its name; quote a value that starts with *");
  }

  Result<void> open(Value::Kind kind, const yaml_char_t* anchor, const yaml_char_t* tag, YamlPlace place) {
    HANSA_RETURN_IF_ERROR(yaml_core_tag(tag, place));
    HANSA_RETURN_IF_ERROR(check_depth(levels_.size(), place));
    levels_.push_back({.node = {.kind = kind, .place = place}, .anchor = std::string(yaml_text(anchor))});
    anchors_.erase(levels_.back().anchor);
    return {};
  }

  Result<void> close() {
    Level level = std::move(levels_.back());
    levels_.pop_back();
    YamlNode& node = level.node;
    HANSA_TRY(const std::size_t merged, merge_yaml_pairs(node, max_nodes - nodes_));
    nodes_ += merged;
    for (const auto& item : node.items) node.height = std::max(node.height, item->height + 1);
    for (const auto& pair : node.pairs) node.height = std::max(node.height, pair.value->height + 1);
    return finish(std::move(node), level.anchor);
  }

  Result<void> finish(YamlNode node, const std::string& anchor) {
    const auto shared = std::make_shared<const YamlNode>(std::move(node));
    if (!anchor.empty()) anchors_[anchor] = shared;
    return attach(shared, shared->place);
  }

  Result<void> attach(const YamlNode::Shared& node, YamlPlace place) {
    if (++nodes_ > max_nodes) return yaml_error_at(place, TreeBounds::too_many_values());
    HANSA_RETURN_IF_ERROR(check_depth(levels_.size() + node->height, place));
    if (levels_.empty()) {
      documents_.push_back(node);
    } else if (Level& level = levels_.back(); level.node.kind == Value::Kind::list) {
      level.node.items.push_back(node);
    } else if (level.key != nullptr) {
      level.node.pairs.push_back({std::exchange(level.key, nullptr), node});
    } else if (node->kind == Value::Kind::text || node->kind == Value::Kind::boolean) {
      level.key = node;
    } else {
      return yaml_mistake(place, "a key must be plain text");
    }
    return {};
  }

  static Result<void> check_depth(std::size_t depth, YamlPlace place) {
    auto within = TreeBounds().add_value(depth);
    if (!within) return yaml_error_at(place, std::move(within).error());
    return {};
  }

  std::vector<YamlNode::Shared> documents_;
  std::vector<Level> levels_;
  std::map<std::string, YamlNode::Shared, std::less<>> anchors_;
  std::size_t nodes_ = 0;
  std::optional<std::pair<YamlPlace, std::size_t>> long_quote_;  // The last quote of several lines, and its last line.
};

}  // namespace

Error yaml_error_at(YamlPlace place, Error error) {
  return std::move(error).with_context(fmt::format("not valid YAML: line {}, column {}", place.line, place.column));
}

Result<std::vector<YamlNode::Shared>> read_yaml_nodes(std::string_view text) {
  if (text.empty()) return std::vector<YamlNode::Shared>();  // libyaml asserts that its input is not null.
  yaml_parser_t parser;
  if (yaml_parser_initialize(&parser) == 0) return make_error(ErrorCode::internal, "failed to create a YAML parser");
  const std::unique_ptr<yaml_parser_t, decltype(&yaml_parser_delete)> parser_owner(&parser, yaml_parser_delete);
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(text.data()), text.size());
  YamlComposer composer;
  for (yaml_event_t event; yaml_parser_parse(&parser, &event) != 0;) {
    const std::unique_ptr<yaml_event_t, decltype(&yaml_event_delete)> event_owner(&event, yaml_event_delete);
    if (event.type == YAML_STREAM_END_EVENT) return composer.take_documents();
    HANSA_RETURN_IF_ERROR(composer.take(event));
  }
  const std::size_t line = parser.problem_mark.line + 1;
  // libyaml puts the end of the text on a line of its own.
  const bool is_at_end = parser.error == YAML_PARSER_ERROR && yaml_text(parser.context).contains("flow") &&
                         line > line_at(text, text.size() - 1);
  return (is_at_end ? composer.open_bracket() : composer.runaway_quote(line)).value_or(yaml_syntax_error(parser, text));
}

}  // namespace hansa::config
