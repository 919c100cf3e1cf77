// Checks that any source is compiled or refused with a position, and that every evaluation ends. The input is also
// parsed as JSON, and is the value of `claims.input`.
#include <cstdint>

#include "base/assert.h"
#include "registry/cel/expression.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace cel = hansa::cel;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const cel::Value claims = cel::Value::object({{"input", cel::Value::string(text)},
                                                {"json", cel::from_json(text).value_or(cel::Value())},
                                                {"groups", cel::Value::strings({"dev", "ops", "ü"})},
                                                {"exp", cel::Value::real(1.9e9)}});
  const auto expression = cel::Expression::compile(text, {"claims", "req.time"});
  if (!expression) {
    HANSA_ASSERT(expression.error().message.starts_with("line "), "the error has no position");
    return 0;
  }
  const cel::Value request = cel::Value::object({{"time", cel::Value::timestamp({1'800'000'000, 5})}});
  const auto value = expression->evaluate({{"claims", claims}, {"req", request}});
  HANSA_ASSERT(value || value.error().code != hansa::ErrorCode::internal, "the checker left a node unresolved");
  return 0;
}
