package io.rollcall.spring;

import io.rollcall.Query;

/**
 * Selects the instances behind a service id. A bean of this type replaces {@code
 * rollcall.services}.
 */
@FunctionalInterface
public interface ServiceQueries {
  /** Returns the query for one call. */
  Query queryOf(String serviceId);
}
