PYTHON ?= python3
OUT ?= build/dist

bin := $(CURDIR)/.venv/bin
pip := "$(bin)/python" -m pip --quiet --disable-pip-version-check
example := ../../examples/python
linted := . ../../examples ../../test
ready := .venv/ready

# $(call script,NAME,FILE)
script = printf '\#!/bin/sh\nexec "%s" "%s" "$$@"\n' "$(bin)/python" "$(CURDIR)/$(2)" > build/bin/$(1) && chmod +x build/bin/$(1)

.PHONY: check format generate generate-check matrix package programs venv

# Without bytecode files, each process of the tests would compile its imports again.
check: $(ready)
	"$(bin)/ruff" format --check --config pyproject.toml $(linted)
	"$(bin)/ruff" check --config pyproject.toml $(linted)
	"$(bin)/python" -m mypy
	PYTHONDONTWRITEBYTECODE= "$(bin)/python" -m pytest -q

format: $(ready)
	"$(bin)/ruff" check --fix-only --config pyproject.toml $(linted)
	"$(bin)/ruff" format --config pyproject.toml $(linted)

generate: $(ready)
	"$(bin)/python" tools/generate.py .

generate-check: $(ready)
	"$(bin)/python" tools/generate.py . --check

programs: $(ready)
	mkdir -p build/bin
	$(call script,driver,tools/driver.py)
	$(call script,driver-fastapi,tools/driver_fastapi.py)
	$(call script,bench,tools/bench.py)
	$(call script,example,$(example)/main.py)

# Builds from a copy, which gets the license and the current version.
package: $(ready)
	stage=$$(mktemp -d) && trap 'rm -rf "$$stage"' EXIT && \
	cp -R README.md src ../../LICENSE "$$stage" && \
	"$(bin)/python" tools/generate.py "$$stage" && \
	mkdir -p "$(OUT)" && "$(bin)/python" -m flit_core.wheel --outdir "$(OUT)" "$$stage"

venv: $(ready)

# The environments of the release tests.
matrix: build/oldest/ready build/servers/ready

build/%/ready: matrix/%.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/python -m pip --quiet --disable-pip-version-check install --no-compile --no-deps --only-binary :all: -r $<
	touch $@

# The wheels are kept, so that the release test can install without a network.
$(ready): requirements.txt
	$(PYTHON) -m venv --clear .venv
	$(pip) download --require-hashes --no-deps --only-binary :all: --dest .venv/wheels -r requirements.txt
	$(pip) install --no-compile --no-index --find-links .venv/wheels -r requirements.txt
	echo ../../../../src > "$$("$(bin)/python" -c 'import site; print(site.getsitepackages()[0])')/rollcall_client.pth"
	touch $@
