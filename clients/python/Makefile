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

# The environments of the release tests. conda-forge has each Python version, and a compiled uWSGI.
matrix: build/oldest/ready build/servers/ready

conda.oldest := python=3.10.22
# This build of uWSGI contains Python 3.13.11, and crashes with the modules of a later one.
conda.servers := python=3.13.11 uwsgi=2.0.31=py313h8364f07_2

build/%/ready: matrix/%.txt
	rm -rf $(@D)
	micromamba create --quiet --yes --no-pyc --prefix "$(CURDIR)/$(@D)" --channel conda-forge $(conda.$*) pip
	$(@D)/bin/python -m pip --quiet --disable-pip-version-check install --root-user-action ignore --no-compile --no-deps --only-binary :all: -r $<
	touch $@

# The wheels are kept, so that the release test can install without a network.
$(ready): requirements.txt
	test -x "$(bin)/pip" || $(PYTHON) -m venv .venv
	$(pip) download --require-hashes --no-deps --only-binary :all: --dest .venv/wheels -r requirements.txt
	$(pip) install --no-compile --no-index --find-links .venv/wheels -r requirements.txt
	echo ../../../../src > "$$("$(bin)/python" -c 'import site; print(site.getsitepackages()[0])')/rollcall_client.pth"
	touch $@
