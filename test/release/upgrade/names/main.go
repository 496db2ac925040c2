// Prints the exported names of the packages in the given folders, one per line.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	for _, folder := range os.Args[1:] {
		paths, err := filepath.Glob(filepath.Join(folder, "*.go"))
		if err != nil {
			log.Fatal(err)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				log.Fatal(err)
			}
			printFile(file)
		}
	}
}

func printFile(file *ast.File) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Recv == nil {
				printName(file, node.Name.Name)
			} else {
				printName(file, typeName(node.Recv.List[0].Type), node.Name.Name)
			}
		case *ast.ValueSpec:
			for _, name := range node.Names {
				printName(file, name.Name)
			}
		case *ast.TypeSpec:
			printName(file, node.Name.Name)
			for _, member := range membersOf(node.Type) {
				printName(file, node.Name.Name, member)
			}
		default:
			return true
		}
		return false
	})
}

func membersOf(declared ast.Expr) (names []string) {
	var fields []*ast.Field
	switch declared := declared.(type) {
	case *ast.StructType:
		fields = declared.Fields.List
	case *ast.InterfaceType:
		fields = declared.Methods.List
	}
	for _, field := range fields {
		if len(field.Names) == 0 {
			names = append(names, typeName(field.Type))
		}
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

// typeName omits the pointer, the package and the type parameters.
func typeName(expression ast.Expr) string {
	switch expression := expression.(type) {
	case *ast.Ident:
		return expression.Name
	case *ast.StarExpr:
		return typeName(expression.X)
	case *ast.SelectorExpr:
		return expression.Sel.Name
	case *ast.IndexExpr:
		return typeName(expression.X)
	case *ast.IndexListExpr:
		return typeName(expression.X)
	}
	return ""
}

func printName(file *ast.File, parts ...string) {
	for _, part := range parts {
		if !token.IsExported(part) {
			return
		}
	}
	fmt.Println(file.Name.Name + "." + strings.Join(parts, "."))
}
