#include "net/cloud/xml.h"

#include <gtest/gtest.h>

#include <string>

#include "net/cloud/exchange.h"

namespace hansa::cloud::xml_test {
namespace {

TEST(ParseXml, RefusesADocumentJustBeyondALimit) {
  std::string items;
  for (std::size_t i = 2; i < max_xml_markup; ++i) items += "<b/>";
  EXPECT_TRUE(parse_xml("<a>" + items + "</a>"));
  EXPECT_TRUE(parse_xml("<a c='d'>" + items + "</a>").error().message.contains("500000 tags"));
  EXPECT_FALSE(parse_xml("<a/>" + std::string(max_response_bytes, ' ')));
}

TEST(ParseXml, ExpandsNoDeclaredEntity) {
  EXPECT_STREQ(parse_xml("<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;&lt;</a>").value().child_value("a"), "&b;<");
}

}  // namespace
}  // namespace hansa::cloud::xml_test
