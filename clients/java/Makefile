VERSION := $(shell sed -n 's/^  "version": "\(.*\)",/\1/p' ../../package.json)
QUICK_JVM := -XX:TieredStopAtLevel=1 -XX:+UseSerialGC
# The formatter uses the parser of javac.
JAVAC_EXPORTS := $(foreach p,api code comp file main parser tree util,--add-exports=jdk.compiler/com.sun.tools.javac.$(p)=ALL-UNNAMED)
export MAVEN_OPTS += $(QUICK_JVM) -Xms256m $(JAVAC_EXPORTS)
# Unlike --quiet, this level shows the warnings that fail the build.
MAVEN_OPTS += -Dorg.slf4j.simpleLogger.defaultLogLevel=warn
MVN := mvn --batch-mode --no-transfer-progress -Drevision=$(VERSION) -Drollcall.version=$(VERSION) $(MVN_FLAGS)
JAVA := java $(QUICK_JVM) -Xmx192m
RELEASED := api client spring-boot-starter
OUT ?= build

# NAME, COMMAND
script = printf '\#!/bin/sh\nexec %s "$$@"\n' "$(2)" >build/bin/$(1) && chmod +x build/bin/$(1)
classpath = -cp '$(CURDIR)/$(1)/target/classes:$$(cat $(1)/target/classpath)'

.PHONY: check format generate programs matrix check-matrix tracing package install

check:
	$(MVN) --projects api fmt:check
	$(MVN) --non-recursive checkstyle:check
	$(MVN) -Pprograms package

format:
	$(MVN) --projects api fmt:format

generate:
	$(MVN) --projects api generate-sources

programs:
	$(MVN) -Pprograms -DskipTests package
	mkdir -p build/bin
	@$(call script,driver,$(JAVA) $(call classpath,programs) io.rollcall.programs.Driver)
	@$(call script,driver-spring,$(JAVA) $(call classpath,spring-driver) io.rollcall.programs.spring.SpringDriver)
	@$(call script,bench,java $(call classpath,programs) io.rollcall.programs.Bench)
	@$(call script,example,$(JAVA) -jar '$(abspath ../../examples/java)/target/example.jar')
	@$(call script,example-spring,$(JAVA) -jar '$(abspath ../../examples/spring)/target/example.jar')

# The applications of test/release/clients/spring.test.ts.
matrix:
	$(MVN) -Pmatrix -DskipTests package

# Secure calls with each client and version of Spring, and a start from the ahead-of-time build.
check-matrix:
	$(MVN) -Pmatrix -Dtest='matrix.*Test,PrivateFieldTest' -Dsurefire.failIfNoSpecifiedTests=false package

# The application of test/release/mesh/tracing.test.ts, the Java agent and Zipkin.
tracing:
	$(MVN) -Ptracing -DskipTests package

# An archive in the layout of a Maven repository.
package:
	$(MVN) -DskipTests package
	rm -rf build/repository
	set -e; for module in $(RELEASED); do \
	  name=rollcall-$$module; to=build/repository/io/rollcall/$$name/$(VERSION); \
	  mkdir -p $$to; \
	  cp $$module/target/$$name-$(VERSION).jar $$to; \
	  cp $$module/target/.flattened-pom.xml $$to/$$name-$(VERSION).pom; \
	  [ $$module = api ] || jar --create --file $$to/$$name-$(VERSION)-sources.jar -C $$module/src/main/java .; \
	done
	cp ../../LICENSE build/repository/io/rollcall
	mkdir -p "$(OUT)"
	tar -czf "$(OUT)/rollcall-maven-$(VERSION).tar.gz" -C build/repository io/rollcall

install:
	$(MVN) -DskipTests install
