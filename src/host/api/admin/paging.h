// The fields with which a request selects one page of a list.
#pragma once

#include <cstddef>
#include <string>

#include "base/answer.h"
#include "base/request.h"

namespace hansa::requests {

struct Page {
  static constexpr std::size_t usual_size = 100;
  static constexpr std::size_t max_size = 1000;

  std::size_t size = usual_size;
  std::string last = {};
};
void for_fields(Is<Page> auto& self, auto field) {
  field.sparse("n", self.size, Page::usual_size,
               {.about = "The page size.", .format = FieldFormat::page_size, .max = Page::max_size});
  field.sparse("last", self.last, {.about = "The field `next` of the previous page.", .format = FieldFormat::line});
}

}  // namespace hansa::requests
