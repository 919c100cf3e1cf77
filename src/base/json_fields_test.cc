#include "base/json_fields.h"

#include <gtest/gtest.h>

#include <map>

namespace hansa::json_fields_test {
namespace {

struct Point {
  std::uint8_t x = 0;
  std::int8_t y = 0;
};
auto for_items(Is<Point> auto& point) {
  return std::tie(point.x, point.y);
}

struct Shape {
  std::string name;
  std::uint16_t size = 7;
  bool closed = false;
  std::optional<std::uint64_t> layer;
  std::map<std::string, std::vector<Point>> paths;
};
void for_fields(Is<Shape> auto& shape, auto field) {
  field.required("name", shape.name);
  field("size", shape.size);
  field.sparse("closed", shape.closed);
  field.sparse("layer", shape.layer);
  field.sparse("paths", shape.paths);
}

std::string after_reading(std::string_view text, Strictness strictness) {
  const auto shape = decode_fields<Shape>(text, strictness);
  return shape ? encode_fields(*shape) : shape.error().message;
}

TEST(JsonFields, EveryStrictnessReadsWhatWasWritten) {
  for (const std::string text :
       {R"({"name":"a","size":0})",
        R"({"closed":true,"layer":0,"name":"","paths":{"p":[[1,-2],[3,4]],"q":[]},"size":9})"}) {
    for (const auto strictness : {Strictness::complete, Strictness::typed, Strictness::lenient}) {
      EXPECT_EQ(after_reading(text, strictness), text);
    }
  }
}

TEST(JsonFields, StrictnessDecidesWhetherAFieldMayBeAbsent) {
  EXPECT_EQ(after_reading(R"({"name":"a"})", Strictness::complete), R"(missing or invalid "size")");
  EXPECT_EQ(after_reading(R"({"name":"a","new":1})", Strictness::typed), R"({"name":"a","size":7})");
  EXPECT_EQ(after_reading("{}", Strictness::lenient), R"(missing or invalid "name")");
  EXPECT_EQ(after_reading("{", Strictness::lenient), "it is not a JSON object");
}

TEST(JsonFields, OnlyALenientReaderSkipsWrongTypesAndRanges) {
  for (const std::string field : {R"("size":65536)", R"("size":-1)", R"("size":1.5)", R"("size":"1")", R"("closed":1)",
                                  R"("layer":[])", R"("paths":{"p":3})"}) {
    const std::string text = R"({"name":"a",)" + field + "}";
    EXPECT_FALSE(decode_fields<Shape>(text, Strictness::typed)) << text;
    EXPECT_EQ(after_reading(text, Strictness::lenient), R"({"name":"a","size":7})") << text;
  }
  EXPECT_EQ(after_reading(R"({"name":"a","paths":{"p":[[1],[1,2,3]]}})", Strictness::lenient),
            R"({"name":"a","paths":{"p":[[1,2]]},"size":7})");
}

TEST(JsonAccessors, TreatAnotherTypeAsAbsent) {
  const Json json = parse_json(R"({"s":"x","n":3,"m":-3,"t":true,"l":["a",1,"b"]})");
  EXPECT_EQ(json_string(json, "s") + json_string(json, "n"), "x");
  EXPECT_EQ(json_text(json, "s") + json_text(json, "m") + json_text(json, "t"), "x-3");
  EXPECT_EQ(json_number(json, "n"), 3U);
  EXPECT_FALSE(find_json_number(json, "m"));
  EXPECT_TRUE(json_flag(json, "t") && !json_flag(json, "n"));
  EXPECT_EQ(json_strings(json, "l"), (std::vector<std::string>{"a", "b"}));
  EXPECT_TRUE(json_member(parse_json("not JSON"), "s").is_null());
  EXPECT_EQ(format_json("a\xff"), "\"a\xef\xbf\xbd\"");
}

}  // namespace
}  // namespace hansa::json_fields_test
